package catalog

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// Both servers send a transaction to replicas before queries see it, and MySQL adds it to gtid_executed
// only afterwards. With semi-synchronous replication the first gap can last for long.

// visibilityWait is how long the stream stands still for what it has delivered to become visible.
const visibilityWait = time.Second

var errInvisible = errors.New("a transaction is in the log and not visible yet; its commit may be waiting for a replica")

// AwaitVisible returns once each later view has the transactions that this server has sent, which are
// those of a set. The session must have no transaction.
func (db *DB) AwaitVisible(ctx context.Context, sent position.Set) error {
	visible := func() (bool, error) {
		executed, err := db.Executed(ctx)
		return executed.Contains(sent), err
	}
	if db.MariaDB {
		end, err := db.Status(ctx)
		if err != nil {
			return err
		}
		visible = func() (bool, error) { return db.committedTo(ctx, end.File) }
	}
	for start := time.Now(); time.Since(start) < visibilityWait; time.Sleep(2 * time.Millisecond) {
		if ok, err := visible(); ok || err != nil {
			return err
		}
	}
	return errInvisible
}

// committedTo reports whether MariaDB has committed all that is in its log up to a place.
func (db *DB) committedTo(ctx context.Context, end File) (bool, error) {
	status, err := db.pairs(ctx, "SHOW SESSION STATUS LIKE 'binlog_snapshot_%'")
	file := status["binlog_snapshot_file"]
	offset, _ := strconv.ParseInt(status["binlog_snapshot_position"], 10, 64)
	order := cmp.Or(cmp.Compare(len(file), len(end.Name)), cmp.Compare(file, end.Name))
	if err != nil || order != 0 || offset >= end.Size {
		return order >= 0, err
	}
	events, err := db.Strings(ctx, "SHOW BINLOG EVENTS IN ? FROM ? LIMIT 8", file, offset)
	return pastCheckpoints(offset, events) >= end.Size, err
}

// pastCheckpoints returns the end of the checkpoints with which the events at an offset start. A commit
// can set MariaDB's committed place back behind one, where it stays until the next commit.
func pastCheckpoints(offset int64, events [][]string) int64 {
	for _, e := range events {
		kind, end := e[2], e[4]
		if kind != "Binlog_checkpoint" {
			break
		}
		offset, _ = strconv.ParseInt(end, 10, 64)
	}
	return offset
}

// owner follows each GTID in gtid_owned.
var owner = regexp.MustCompile(`#\d+`)

// HighWatermark returns a set with each transaction that an earlier query may have seen. On a MySQL
// replica it can have one that is being applied, and that may never commit.
func (db *DB) HighWatermark(ctx context.Context) (position.Set, error) {
	if db.MariaDB {
		return db.Executed(ctx)
	}
	owned, err := db.Row(ctx, "SELECT @@global.gtid_owned")
	if err != nil {
		return position.Set{}, err
	}
	executed, err := db.Executed(ctx)
	if err != nil {
		return position.Set{}, err
	}
	return position.ParseSet(strings.Trim(executed.String()+","+owner.ReplaceAllString(owned[0], ""), ","))
}

// EstimateRows returns the server's guess at the rows of a table, or -1.
func (db *DB) EstimateRows(ctx context.Context, name cdc.Name) (int64, error) {
	rows, err := db.Strings(ctx, "SELECT COALESCE(TABLE_ROWS, -1) FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?", name.Schema, name.Table)
	if err != nil || len(rows) == 0 {
		return -1, err
	}
	return strconv.ParseInt(rows[0][0], 10, 64)
}
