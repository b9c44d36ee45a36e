package iceberg

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/connect/iceberg/laketest"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
)

// A distantCatalog returns tables as they were a while ago.
type distantCatalog struct{ table.Catalog }

func (c distantCatalog) Load(ctx context.Context, name table.Name) (*table.Table, error) {
	t, err := c.Catalog.Load(ctx, name)
	if err != nil {
		return nil, err
	}
	time.Sleep(300 * time.Millisecond)
	own := *t
	own.Catalog = c
	return &own, nil
}

func TestASlowTaskDoesNotStarve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{Lake: laketest.New(t), settings: []string{laketest.Snappy}, partitions: make([][]connect.Record, 2), now: time.Now()}
		fast, slow := b.open(0), b.open(1)
		slow.catalog = distantCatalog{Catalog: b.Catalog}
		b.send("fast")
		fast.catchUp()
		b.produce(1, "slow", object{"v": "slow"})
		slow.read()

		result := make(chan error, 1)
		go func() { result <- slow.commit() }()
		for len(result) == 0 {
			time.Sleep(250 * time.Millisecond)
			b.send("fast")
			fast.catchUp()
		}
		b.Must(<-result)
		b.Has("v", append(slices.Repeat([]string{"fast"}, len(b.partitions[0])), "slow")...)
	})
}
