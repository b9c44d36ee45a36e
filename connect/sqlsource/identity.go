package sqlsource

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/big"
	"slices"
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

// rowAtOffset returns the last row before the position. Of several with one number, as a join has them,
// it prefers the one that was sampled.
func (v *visit) rowAtOffset(ctx context.Context) (db.Row, error) {
	was := v.position.Last
	row, err := db.One(ctx, v.session, v.sorted("DESC", v.before(v.position.At))+" LIMIT 1")
	if is := v.sample(row, was.Width); err != nil || is == was || is.Number != was.Number {
		return row, err
	}
	err = v.session.Scan(ctx, v.sorted("DESC", v.compare(0, "=", was.Number)), func(tied db.Row) error {
		if v.sample(tied, was.Width) == was {
			row = slices.Clone(tied)
		}
		return nil
	})
	return row, err
}

// startJitterSeconds covers the error of a start that is computed from the server's uptime.
const startJitterSeconds = 5

// restarted reports whether the sample is from another run of a server. A restore and a failover both
// bring one, and then a changed row may be another under the same number.
func (v *visit) restarted() bool {
	shift := v.session.Server().Start - v.position.ServerStart
	return max(shift, -shift) > startJitterSeconds
}

func (v *visit) takeSample(row db.Row) {
	v.position.Last = v.sample(row, len(row))
	v.position.ServerStart = v.session.Server().Start
}

func (v *visit) checkNumbers(ctx context.Context) error {
	if v.position.Replaced != "" {
		return v.replaced(v.position.Replaced)
	}
	row, err := v.rowAtOffset(ctx)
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
	rowDiffers := is.Number != was.Number || is.Columns == was.Columns
	switch {
	case is.Number != reached && less(counter, reached):
		return v.replaced(fmt.Sprintf("its counter was back at %s", counter))
	case row == nil && rebuilt:
		v.notice("it was emptied, and is read on after number %s", reached)
	case is == was && rebuilt:
		v.notice("it was rebuilt or replaced, and is read on after number %s; if it has other rows before that, stop the connector and reset its offsets", reached)
	case row == nil, is == was, was == sample{}:
	case rebuilt && rowDiffers:
		return v.replaced("it has other rows than before")
	case v.restarted() && rowDiffers:
		return v.replaced(fmt.Sprintf("row %s differs since the server was restarted or replaced", was.Number))
	default:
		v.notice("row %s has changed or gone since it was read, which mode incrementing does not send; "+
			"if the table was restored or filled anew, stop the connector and reset its offsets", was.Number)
	}
	v.takeSample(row)
	return nil
}

// less is false unless both texts are whole numbers.
func less(a, b string) bool {
	x, isX := new(big.Int).SetString(a, 10)
	y, isY := new(big.Int).SetString(b, 10)
	return isX && isY && x.Cmp(y) < 0
}

func (v *visit) replaced(evidence string) error {
	cause := fmt.Sprintf("it seems truncated, created again or restored: %s, and rows up to number %s would be skipped", evidence, v.position.At[0])
	if !v.cfg.tolerateMissed {
		v.position.Replaced = evidence
		v.queue(nil)
		return fmt.Errorf("%s; set errors.missed.records=warn to read such a table from its start, "+
			"or stop the connector and store the number to go on after, without the offset's field %q", cause, ownField)
	}
	v.task.Logger.Error(title(v.name) + ": " + cause + ", so it is read from its start")
	v.startOver()
	v.mark = nil
	return nil
}
