package binlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// eventsPerClock is how many events are read between two looks at the clock.
const eventsPerClock = 256

// startupTimeAt is the place in a format description, after two versions, of a time that only the first file after a start has.
const startupTimeAt = 2 + 50

// ErrReplaced says that the server's files have changed under a reader. The next connection tells whether changes are lost.
var ErrReplaced = connect.Retriable(errors.New("the file of the log that was being read is gone"))

// A Reader reads the log. After an error it can only be closed.
type Reader struct {
	db        *catalog.DB
	wire      *wire
	assembler assembler
	unpacker  unpacker
	buffer    frame

	nextFile  string
	mark      position.Mark // after the last transaction, or at the start of a later file
	sent      int64         // the offset in that file up to which the server has sent or skipped events
	atStartup bool          // the server began the file when it started
	summed    bool          // the file's events have checksums
	previous  *position.Set // the transactions before the first file; nil until they are known
	idle      bool
}

// Open reads the transactions that a set lacks, from the server of db. The reader uses db during Next.
func Open(ctx context.Context, db *catalog.DB, after position.Set, o Options) (*Reader, error) {
	return start(ctx, db, o, func(w *wire) error {
		if db.MariaDB {
			return w.requestOfMariaDB(after, o.flags(db))
		}
		return w.requestOfMySQL(after)
	})
}

// openFile reads from the start of a file to the end of the log.
func openFile(ctx context.Context, db *catalog.DB, file string, o Options) (*Reader, error) {
	return start(ctx, db, o, func(w *wire) error { return w.requestFile(file, o.flags(db)|replication.BINLOG_DUMP_NON_BLOCK) })
}

func (o Options) flags(db *catalog.DB) uint16 {
	if db.MariaDB && o.Annotations {
		return replication.BINLOG_SEND_ANNOTATE_ROWS_EVENT
	}
	return 0
}

// start returns once the server has accepted the request, and begun a file.
func start(ctx context.Context, db *catalog.DB, o Options, request func(*wire) error) (*Reader, error) {
	w, err := dial(ctx, db, request)
	if err != nil {
		return nil, err
	}
	r := newReader(db, w, o)
	defer r.Watch(ctx)()
	for r.mark.File == "" {
		if err := r.step(); err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

func newReader(db *catalog.DB, w *wire, o Options) *Reader {
	return &Reader{db: db, wire: w, assembler: assembler{Options: o, prepared: map[string]content{}}}
}

// Watch ends the connection if ctx ends before stop is called.
func (r *Reader) Watch(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, r.wire.close)
}

// Mark returns how far the log is read.
func (r *Reader) Mark() position.Mark { return r.mark }

// Sent is like Mark, but includes events outside of transactions, and those that the server has skipped.
func (r *Reader) Sent() position.Mark {
	mark := r.mark
	mark.Offset = r.sent
	return mark
}

// Idle reports whether the server's last word was that it has nothing to send.
func (r *Reader) Idle() bool { return r.idle }

// Close ends the connection and removes temporary files.
func (r *Reader) Close() {
	r.wire.close()
	r.assembler.close()
}

// Next returns the next transaction, which is valid until the next call, or nil if none is complete by
// about the deadline.
func (r *Reader) Next(ctx context.Context, deadline time.Time) (*Transaction, error) {
	a := &r.assembler
	if a.state == between {
		a.tx.spool.reset()
	}
	for n := 1; a.state != complete; n++ {
		if n%eventsPerClock == 0 && time.Now().After(deadline) {
			return nil, nil
		}
		if ready, err := r.wire.await(deadline); !ready {
			return nil, err
		}
		if err := r.step(); err != nil {
			return nil, fmt.Errorf("reading %s after offset %d: %w", r.mark.File, r.mark.Offset, err)
		}
	}
	a.state = between
	if a.commits && !a.commit() {
		if err := r.findPrepared(ctx); err != nil {
			return nil, fmt.Errorf("searching the log for XA transaction %s: %w", a.xid, err)
		}
	}
	return &a.tx, nil
}

// step reads one event.
func (r *Reader) step() (err error) {
	defer contain(&err)
	if err := r.wire.begin(); err != nil {
		return err
	}
	if err := r.buffer.readHeader(r.wire); err != nil {
		return unexpected(err)
	}
	kind, end := r.buffer.kind(), r.buffer.offset()
	r.idle = kind == replication.HEARTBEAT_EVENT || kind == replication.HEARTBEAT_LOG_EVENT_V2
	if kind == replication.TRANSACTION_PAYLOAD_EVENT {
		err = r.unpacker.unpack(r.buffer, r.wire, r.summed, r.assembler.extend)
	} else if err = r.buffer.readBody(r.wire); err == nil {
		err = r.handle(r.buffer)
	}
	if err != nil {
		return err
	}
	r.sent = max(r.sent, int64(end))
	if r.assembler.state == complete {
		r.mark.Offset = int64(end)
	}
	return r.wire.end()
}

func (r *Reader) handle(f frame) error {
	if f.kind() == replication.FORMAT_DESCRIPTION_EVENT {
		return r.beginFile(f)
	}
	if r.summed {
		n := len(f) - checksumSize
		if crc32.ChecksumIEEE(f[:n]) != le.Uint32(f[n:]) {
			return errDamaged
		}
		f = f[:n]
	}
	switch f.kind() {
	case replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2:
		return nil
	case replication.ROTATE_EVENT:
		r.nextFile = string(f.body()[8:])
		return nil
	case replication.PREVIOUS_GTIDS_EVENT, replication.MARIADB_GTID_LIST_EVENT:
		return r.notePrevious(f)
	}
	// MariaDB 11.4 gives the events within a transaction no offset.
	start := uint32(r.mark.Offset)
	if f.offset() != 0 {
		start = f.offset() - f.size()
	}
	return r.assembler.add(f.place(start), r.mark.File)
}

func (r *Reader) beginFile(f frame) error {
	was, now := path.Ext(r.mark.File), path.Ext(r.nextFile)
	sameBase := strings.TrimSuffix(r.mark.File, was) == strings.TrimSuffix(r.nextFile, now)
	if sameBase && cmp.Or(len(now)-len(was), strings.Compare(now, was)) <= 0 {
		return ErrReplaced
	}
	r.sent = 0
	r.mark = position.Mark{Server: r.db.Server, File: r.nextFile, Created: f.seconds(), Offset: firstOffset}
	r.atStartup = le.Uint32(f.body()[startupTimeAt:]) != 0
	r.summed = f[len(f)-checksumSize-1] == byte(replication.BINLOG_CHECKSUM_ALG_CRC32)
	return nil
}
