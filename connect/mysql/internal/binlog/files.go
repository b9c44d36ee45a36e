package binlog

import (
	"context"
	"errors"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// A Head is what a file of the log says of itself.
type Head struct {
	// Created is in seconds since 1970.
	Created uint32
	// AtStartup says that the server began the file when it started.
	AtStartup bool
	// Previous has the transactions of earlier files.
	Previous position.Set
}

// ReadHead reads the start of a file.
func ReadHead(ctx context.Context, db *catalog.DB, file string) (Head, error) {
	r, err := openFile(ctx, db, file, Options{})
	if err != nil {
		return Head{}, err
	}
	defer r.Close()
	defer r.Watch(ctx)()
	head := Head{Created: r.mark.Created, AtStartup: r.atStartup}
	for r.previous == nil {
		if err := r.step(); err != nil {
			return Head{}, err
		}
	}
	head.Previous = *r.previous
	return head, nil
}

// CheckSkipped looks at the files from one mark of a MySQL server up to another, which it has skipped because they
// have no new GTID. A change of gtid_mode starts a file, so the first events of each tell enough.
func CheckSkipped(ctx context.Context, db *catalog.DB, from, to position.Mark) error {
	if db.MariaDB || from.Server != to.Server || from.File == to.File {
		return nil
	}
	files, err := db.Files(ctx)
	for i := max(indexOf(files, from.File), 0); i < indexOf(files, to.File); i++ {
		events, err := db.Strings(ctx, "SHOW BINLOG EVENTS IN ? LIMIT 3", files[i].Name)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(events, func(e []string) bool { return e[2] == "Anonymous_Gtid" }) {
			return ErrNoGTID
		}
	}
	return err
}

func indexOf(files []catalog.File, name string) int {
	return slices.IndexFunc(files, func(f catalog.File) bool { return f.Name == name })
}

// End returns the end of the log.
func End(ctx context.Context, db *catalog.DB) (position.Mark, error) {
	status, err := db.Status(ctx)
	if err != nil {
		return position.Mark{}, err
	}
	head, err := ReadHead(ctx, db, status.Name)
	return position.Mark{Server: db.Server, File: status.Name, Created: head.Created, Offset: status.Size}, err
}

func (r *Reader) notePrevious(f frame) error {
	if r.previous != nil {
		return nil
	}
	r.previous = new(position.Set)
	if f.kind() == replication.PREVIOUS_GTIDS_EVENT {
		set, err := mysql.DecodeMysqlGTIDSet(f.body())
		if err != nil {
			return err
		}
		return r.previous.UnmarshalText([]byte(set.String()))
	}
	if count := le.Uint32(f.body()) & (1<<28 - 1); int(count) > len(f) {
		return errDamaged
	}
	var list replication.MariadbGTIDListEvent
	err := list.Decode(f.body())
	for _, g := range list.GTIDs { // a domain's latest comes last
		*r.previous = r.previous.With(position.OfMariaDB(g))
	}
	return err
}

// findPrepared completes an XA COMMIT whose transaction was prepared before the reader's start. It
// searches from the current file back, so no offset has to remember prepared transactions.
func (r *Reader) findPrepared(ctx context.Context) error {
	files, err := r.db.Files(ctx)
	if err != nil {
		return err
	}
	for _, file := range slices.Backward(files[:indexOf(files, r.mark.File)+1]) {
		if err := r.adoptPrepared(ctx, file.Name); err != nil || r.assembler.commit() {
			return err
		}
	}
	r.assembler.tx.Gap = "it commits an XA transaction whose rows were in a file of the log that is purged"
	return nil
}

// adoptPrepared takes over what is prepared at the end of a file, or at the current transaction. Of an
// earlier file it takes only the one that is sought, because the others may have ended since.
func (r *Reader) adoptPrepared(ctx context.Context, file string) error {
	side, err := openFile(ctx, r.db, file, r.assembler.Options)
	if err != nil {
		return err
	}
	defer side.Close()
	defer side.Watch(ctx)()
	found := &side.assembler
	for side.mark.File == file && found.tx.GTID != r.assembler.tx.GTID {
		if err := side.step(); errors.Is(err, ErrNoGTID) {
			return nil
		} else if err != nil {
			return err
		}
		if found.state == complete && found.commits {
			found.forget(found.xid)
		}
	}
	for xid, kept := range found.prepared {
		if file == r.mark.File || xid == r.assembler.xid {
			r.assembler.forget(xid)
			r.assembler.prepared[xid] = kept
			delete(found.prepared, xid)
		}
	}
	return nil
}
