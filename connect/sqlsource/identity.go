package sqlsource

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/big"
	"time"

	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

// A sample identifies the last row before a position in incrementing mode. It tells a table that
// was only rebuilt from one that has other rows under the old numbers. It is zero if there is no such row.
type sample struct {
	Number string `json:"number"`
	// Columns and Values are checksums over the first Width columns, so that columns can be added.
	Width   int    `json:"width"`
	Columns uint32 `json:"columns"`
	Values  uint32 `json:"values"`
}

func (l *layout) sample(row db.Row, width int) sample {
	if row == nil {
		return sample{}
	}
	columns, values := crc32.NewIEEE(), crc32.NewIEEE()
	for i := range min(width, len(row)) {
		c := l.Columns[i]
		fmt.Fprintln(columns, c.Name, c.Kind, c.Scale)
		fmt.Fprintln(values, row[i].Null, row[i].Text)
	}
	return sample{Number: l.order[0].value(row), Width: width, Columns: columns.Sum32(), Values: values.Sum32()}
}

// checkIdentity finds out whether the table was truncated, created again or restored. If it may have
// been, the mark is void.
func (v *visit) checkIdentity(ctx context.Context) error {
	if !v.cfg.byTime && len(v.position.At) > 0 {
		return v.checkNumbers(ctx)
	}
	// Time goes on, so that what is written from now on is read in any case.
	rebuilt, err := v.checkStorage(ctx, false)
	if rebuilt && len(v.position.At) > 0 {
		v.notice("it was truncated, rebuilt or created again, and is read on from %s; if it was filled with older rows, stop the connector and reset its offsets", v.position.At[0])
	}
	return err
}

// checkStorage reports whether the table's storage is new. It asks only now and then, unless there is a suspicion.
func (v *visit) checkStorage(ctx context.Context, suspicious bool) (rebuilt bool, err error) {
	if !suspicious && v.version == v.Version && !v.countIsDue() && len(v.position.At) > 0 {
		return false, nil
	}
	storage, err := v.session.Storage(ctx, v.name, v.Description)
	if err != nil {
		return false, err
	}
	if rebuilt = v.position.Storage != "" && v.position.Storage != storage; rebuilt {
		v.mark = nil
		v.nextCount = time.Time{}
	}
	v.version = v.Version
	v.position.Storage = storage
	return rebuilt, nil
}

func (v *visit) checkNumbers(ctx context.Context) error {
	row, err := db.One(ctx, v.session, v.sorted("DESC", v.before(v.position.At))+" LIMIT 1")
	if err != nil {
		return err
	}
	was := v.position.Last
	is := v.sample(row, was.Width)
	rebuilt, err := v.checkStorage(ctx, is != was)
	if err != nil {
		return err
	}
	reached, counter := v.position.At[0], v.Columns[v.order[0].columns[0]].Counter
	switch {
	case is.Number != reached && less(counter, reached):
		return v.replaced(fmt.Sprintf("its counter is back at %s", counter))
	case row == nil && rebuilt:
		v.notice("it was emptied, and is read on after number %s", reached)
	case row == nil, is == was, was == sample{}:
	case rebuilt && (is.Number != was.Number || is.Columns == was.Columns):
		return v.replaced("it has other rows than before")
	default:
		v.notice("row %s has changed or gone since it was read, which mode incrementing does not send; "+
			"if the table was restored or filled anew, stop the connector and reset its offsets", was.Number)
	}
	v.position.Last = v.sample(row, len(row))
	return nil
}

// less is false unless both texts are whole numbers.
func less(a, b string) bool {
	x, isX := new(big.Int).SetString(a, 10)
	y, isY := new(big.Int).SetString(b, 10)
	return isX && isY && x.Cmp(y) < 0
}

func (v *visit) replaced(evidence string) error {
	cause := fmt.Sprintf("it was truncated, created again or restored: %s, and rows up to number %s would be skipped", evidence, v.position.At[0])
	if !v.cfg.tolerateMissed {
		return fmt.Errorf("%s; stop the connector and alter or reset its offsets, or set errors.missed.records=warn to read such a table from its start", cause)
	}
	v.task.Logger.Error(title(v.name) + ": " + cause + ", so it is read from its start")
	v.startOver()
	v.mark = nil
	return nil
}
