package datagen

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/connect/kithook"
)

// A record's item is its place in an uninterrupted run, so one that differs after a restart fails.
func TestContract(t *testing.T) {
	for kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s, _ := open(t, 0, 1, nil, "kind="+kind, "rate=0", "limit=50", "source.partitions=5")
			texts, _ := poll(t, s)
			kithook.Wrap(t, synctest.Test)
			connecttest.TestSource(t, Source, func(t *testing.T) connecttest.SourceSystem {
				return connecttest.SourceSystem{
					Config:  map[string]string{"topic": "t", "kind": kind, "rate": "0", "limit": "50", "source.partitions": "5", "batch.size": "3"},
					Present: 50,
					Item: func(r connect.Record) (int, bool) {
						return slices.Index(texts, r.Key.String()+":"+r.Value.String()), true
					},
				}
			})
		})
	}
}
