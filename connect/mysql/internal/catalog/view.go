package catalog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

const (
	beginView = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"
	// A moment without a commit is sought quietAttempts times, quietPause apart.
	quietAttempts, quietPause = 100, 5 * time.Millisecond
)

// ErrOtherServer is the error for two connections to one address that reach different servers.
var ErrOtherServer = connect.Retriable(errors.New("two connections have reached different servers; database.hostname must lead to one server at a time"))

// A View is the place in the log of what a transaction sees.
type View struct {
	// GTIDs has transactions that the view contains.
	GTIDs position.Set
	// Exact says that it contains no other change of the tables.
	Exact bool
}

// BeginView starts a read-only transaction. MariaDB tells its place. MySQL does not, so there it must
// start while none of the tables has a commit under way. If no such moment comes and mayLock is set,
// writers are held up for one.
func (db *DB) BeginView(ctx context.Context, tables []cdc.Name, mayLock bool) (v View, err error) {
	if db.MariaDB {
		return db.placedView(ctx)
	}
	for range quietAttempts {
		if v, err = db.quietView(ctx); err != nil || v.Exact || len(tables) == 0 {
			return View{GTIDs: v.GTIDs, Exact: true}, err
		}
		time.Sleep(quietPause)
	}
	if !mayLock {
		return v, nil
	}
	return db.lockedView(ctx, tables)
}

func (db *DB) placedView(ctx context.Context) (View, error) {
	if err := db.Exec(ctx, beginView); err != nil {
		return View{}, err
	}
	// The server passes these two through variables that all sessions share, so a concurrent SHOW STATUS
	// can replace them with the end of the log. That only moves on, and the view's place stays.
	var file, offset string
	for agreed := 0; agreed < 2; agreed++ {
		status, err := db.pairs(ctx, "SHOW SESSION STATUS LIKE 'binlog_snapshot_%'")
		if err != nil {
			return View{}, err
		}
		if f, o := status["binlog_snapshot_file"], status["binlog_snapshot_position"]; f != file || o != offset {
			file, offset, agreed = f, o, -1
		}
	}
	gtids, err := db.gtids(ctx, "SELECT COALESCE(BINLOG_GTID_POS(?, ?), 'NULL')", file, offset)
	return View{GTIDs: gtids, Exact: true}, err
}

// quietView relies on the order of a commit: the transaction owns its GTID, becomes visible, and then
// moves the GTID to gtid_executed. One that the view sees and the first set lacks is therefore still
// owned afterwards, or is in the second set.
func (db *DB) quietView(ctx context.Context) (v View, err error) {
	if v.GTIDs, err = db.Executed(ctx); err != nil {
		return v, err
	}
	if err := db.Exec(ctx, beginView); err != nil {
		return v, err
	}
	owned, err := db.Row(ctx, "SELECT @@global.gtid_owned")
	if err != nil {
		return v, err
	}
	after, err := db.Executed(ctx)
	v.Exact = owned[0] == "" && v.GTIDs.Contains(after)
	return v, err
}

// lockedView locks in a second session, because the start of a transaction releases table locks.
func (db *DB) lockedView(ctx context.Context, tables []cdc.Name) (View, error) {
	locker, err := Connect(ctx, db.Address)
	if err != nil {
		return View{}, err
	}
	defer locker.Close()
	if locker.Server != db.Server {
		return View{}, ErrOtherServer
	}
	if err := locker.lock(ctx, tables); err != nil {
		return View{}, err
	}
	v, err := db.quietView(ctx)
	if err != nil {
		return v, err
	}
	v.Exact = true // if the lock has lasted, which the next statement shows
	return v, locker.Exec(ctx, "UNLOCK TABLES")
}

// lock waits a second at most, because writers queue behind it. The server ends the session soon if the task hangs.
func (db *DB) lock(ctx context.Context, tables []cdc.Name) error {
	locks := make([]string, len(tables))
	for i, name := range tables {
		locks[i] = QuoteTable(name) + " READ"
	}
	err := db.Exec(ctx, "SET lock_wait_timeout = 1, wait_timeout = 5", "LOCK TABLES "+strings.Join(locks, ", "))
	if Is(err, DatabaseDenied, TableDenied) {
		err = db.Exec(ctx, "FLUSH TABLES WITH READ LOCK")
	}
	switch {
	case Is(err, NotPrivileged):
		return db.LockGrant()
	case err != nil:
		return connect.Retriable(fmt.Errorf("locking the tables for a moment, which waits for open transactions; snapshot.locking.mode=none does without: %w", err))
	}
	return nil
}

// LockGrant is the error for a user who may not lock.
func (db *DB) LockGrant() error {
	return fmt.Errorf("the snapshot of a busy server needs a lock for a moment; set snapshot.locking.mode=none, or run: GRANT LOCK TABLES ON *.* TO %s", db.Account)
}
