package sqlsource

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
)

const changeOffsets = "restore the config or the column, or stop the connector and alter or reset its offsets"

// resume makes the table's position one of the layout's order, or returns why it cannot be.
func (v *visit) resume() error {
	p := &v.position
	sameOrder := slices.Equal(p.By, v.names(len(p.By)))
	switch {
	case v.cfg.bulk():
		v.resumeBulk(sameOrder)
	case p.Bulk:
		v.notice("the mode is no longer bulk, so it is read as a new table")
		v.startOver()
	case p.Version == 0 && len(p.Plain) == 0:
		v.startOver()
	case p.Version == 0:
		return v.takeOver()
	case !sameOrder:
		return fmt.Errorf("its offset is by %q, and does not say which rows are read by %q; %s", p.By, v.names(v.polled), changeOffsets)
	case p.Query != v.cfg.queryChecksum():
		v.notice("it has changed, and goes on from its offset; to read the earlier rows that it now selects, stop the connector and reset its offsets")
		p.Query = v.cfg.queryChecksum()
		p.Rows = uncounted
		p.Last = sample{}
	}
	return nil
}

func (c *config) queryChecksum() uint32 { return crc32.ChecksumIEEE([]byte(c.query)) }

func (v *visit) resumeBulk(sameOrder bool) {
	p := v.position
	if interrupted := p.Bulk && p.Finished == 0 && p.Rows > 0; interrupted {
		if len(p.At) > 0 && sameOrder && p.Storage == v.Version {
			return
		}
		v.notice("an interrupted bulk poll starts again and repeats %d rows; only an unchanged table with a primary key can resume", p.Rows)
	}
	v.startOver()
	v.position.Storage = v.Version
}

// startOver gives the table the position of a new one.
func (v *visit) startOver() {
	v.position = position{Version: positionVersion, Query: v.cfg.queryChecksum(), Bulk: v.cfg.bulk()}
	v.spans = nil
	if v.cfg.initial == nil {
		return
	}
	start := time.UnixMilli(*v.cfg.initial)
	if *v.cfg.initial == -1 {
		start = v.started
	}
	if v.cfg.byNumber { // Confluent's connector then includes the rows of that very time
		start = start.Add(-time.Microsecond)
	}
	v.moveTo(place{leastTimestamp(v.order[0].kind, start, v.cfg.fields.Zone)})
	v.position.Floor = v.position.At
}

// takeOver derives the position from the fields of Confluent's connector.
func (v *visit) takeOver() error {
	plain := v.position.Plain
	millis, hasTime := plain[millisField]
	number, hasNumber := plain[numberField]
	if hasTime != v.cfg.byTime || hasNumber && !v.cfg.byNumber {
		return fmt.Errorf("its offset has %q, and so is from another mode; %s", slices.Sorted(maps.Keys(plain)), changeOffsets)
	}
	var at place
	if hasTime {
		if !v.cfg.Postgres && v.order[0].kind == db.Instant && !v.cfg.hasZoneOf(v.session.Server()) {
			return errors.New("db.timezone is not the server's zone, so an offset of Confluent's connector may be hours off; " +
				"set db.timezone to the server's zone, and the offset's timestamp to the true instant of the last row read")
		}
		t := time.UnixMilli(millis)
		if nanos, ok := plain[nanosField]; ok && nanos/1e6 == int64(t.Nanosecond())/1e6 {
			t = time.Unix(t.Unix(), nanos)
		}
		at = place{fields.FormatTimestamp(v.order[0].kind, t, v.cfg.fields.Zone)}
	}
	if hasNumber {
		at = append(at, strconv.FormatInt(number, 10))
	}
	v.position = position{Version: positionVersion, Query: v.cfg.queryChecksum(), Rows: uncounted}
	v.moveTo(at)
	return nil
}

// moveTo sets the place, and the fields of Confluent's connector as far as they can hold it.
func (v *visit) moveTo(at place) {
	p := &v.position
	p.At = at
	p.By = v.names(len(at))
	p.Plain = map[string]int64{}
	if v.cfg.byTime {
		if t, err := fields.ParseTimestamp(v.order[0].kind, at[0], v.cfg.fields.Zone); err == nil || cdc.IsLoss(err) {
			p.Plain[millisField] = t.UnixMilli()
			p.Plain[nanosField] = int64(t.Nanosecond())
		}
	}
	if v.cfg.byNumber && len(at) >= v.polled {
		if n, err := strconv.ParseInt(at[v.polled-1], 10, 64); err == nil {
			p.Plain[numberField] = n
		}
	}
}
