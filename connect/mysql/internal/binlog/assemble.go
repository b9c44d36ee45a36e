package binlog

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"time"
	"unicode"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/google/uuid"
	"golang.org/x/text/unicode/norm"

	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// preparedBytesMax is how much of a prepared XA transaction stays in memory. Many can wait at a time.
const preparedBytesMax = 64 << 10

// ErrNoGTID is the error for a transaction that no position can name.
var ErrNoGTID = errors.New("the log has a transaction without a GTID, so gtid_mode was not ON all the time")

// Options say what is kept of transactions.
type Options struct {
	// Wants reports whether a table's events are. It is asked only after all earlier transactions were returned.
	Wants       func(database, table []byte) bool
	Annotations bool
}

// An assembler collects events into a transaction.
type assembler struct {
	Options
	tx         Transaction
	state      state
	wanted     []uint64 // IDs of tables
	savepoints []savepoint
	xid        string // of the current transaction, as the server prints it
	// commits says that tx is an XA COMMIT, and has yet to get the content that was prepared.
	commits  bool
	prepared map[string]content // by xid
}

type state int

const (
	between    state = iota
	standalone       // the next statement ends the transaction, unless it is BEGIN
	open
	complete
)

// A savepoint has only a hash of its name, because a transaction can have one for each row.
type savepoint struct {
	name uint64
	at   int64
}

var savepointSeed = maphash.MakeSeed()

func savepointName(quoted []byte) uint64 {
	return maphash.Bytes(savepointSeed, bytes.ToLower(bytes.Map(withoutAccent, bytes.Trim(quoted, "`\""))))
}

// withoutAccent maps a Latin letter as the server does when it compares the names of savepoints.
func withoutAccent(r rune) rune {
	if base := rune(norm.NFD.String(string(r))[0]); base <= unicode.MaxASCII && unicode.IsLetter(base) {
		return base
	}
	return r
}

// add takes the next event of a file.
func (a *assembler) add(f frame, file string) error {
	switch f.kind() {
	case replication.GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT:
		a.begin(f, file)
		return a.nameOfMySQL(f)
	case replication.MARIADB_GTID_EVENT:
		a.begin(f, file)
		return a.nameOfMariaDB(f)
	case replication.INCIDENT_EVENT:
		if a.state == between {
			a.begin(f, file)
		}
		a.tx.Gap = "the server has failed to log some changes, and has logged an incident instead"
		a.endStatement()
		return nil
	case replication.ANONYMOUS_GTID_EVENT:
		return ErrNoGTID
	case replication.STOP_EVENT, replication.MARIADB_BINLOG_CHECKPOINT_EVENT, replication.MARIADB_START_ENCRYPTION_EVENT,
		replication.INTVAR_EVENT, replication.RAND_EVENT, replication.USER_VAR_EVENT,
		replication.BEGIN_LOAD_QUERY_EVENT, replication.APPEND_BLOCK_EVENT, replication.DELETE_FILE_EVENT,
		replication.TRANSACTION_CONTEXT_EVENT, replication.VIEW_CHANGE_EVENT:
		return nil
	}
	if a.state == between && f.flags()&replication.LOG_EVENT_IGNORABLE_F == 0 {
		return fmt.Errorf("%s is outside a transaction: %w", f.kind(), errDamaged)
	}
	return a.extend(f)
}

// begin drops a transaction that has no end. The server has crashed while logging it, and rolled it back.
func (a *assembler) begin(f frame, file string) {
	a.tx.spool.reset()
	a.tx = Transaction{
		Time:    time.Unix(int64(f.seconds()), 0),
		Server:  f.server(),
		Thread:  -1,
		content: content{File: file, spool: a.tx.spool},
		buffer:  a.tx.buffer,
	}
	a.state, a.commits = standalone, false
	a.wanted, a.savepoints = a.wanted[:0], nil
}

func (a *assembler) nameOfMySQL(f frame) (err error) {
	var e replication.GtidTaggedLogEvent
	if f.kind() == replication.GTID_EVENT {
		err = e.GTIDEvent.Decode(f.body())
	} else {
		err = e.Decode(f.body())
	}
	if err != nil {
		return err
	}
	a.tx.GTID = position.GTID{Source: position.SourceOf(uuid.UUID(e.SID).String(), e.Tag), Number: uint64(e.GNO)}
	if e.OriginalCommitTimestamp != 0 {
		a.tx.Time = e.OriginalCommitTime()
	}
	return nil
}

func (a *assembler) nameOfMariaDB(f frame) error {
	var e replication.MariadbGTIDEvent
	e.GTID.ServerID = f.server()
	err := e.Decode(f.body())
	a.tx.GTID = position.OfMariaDB(e.GTID)
	if !e.IsStandalone() {
		a.state, a.tx.Begin = open, int64(f.offset())
	}
	return err
}

func (a *assembler) extend(f frame) error {
	var keep bool
	switch kind := f.kind(); {
	case rowFormats[kind].op != "":
		keep = slices.Contains(a.wanted, tableID(f))
	case kind == replication.TABLE_MAP_EVENT:
		keep = a.Wants(tableName(f.body()[tableHeaderSize:]))
		if keep && !slices.Contains(a.wanted, tableID(f)) {
			a.wanted = append(a.wanted, tableID(f))
		}
	case kind == replication.XID_EVENT:
		a.state = complete
	case kind == replication.QUERY_EVENT || kind == replication.MARIADB_QUERY_COMPRESSED_EVENT:
		return a.query(f)
	case kind == replication.ROWS_QUERY_EVENT || kind == replication.MARIADB_ANNOTATE_ROWS_EVENT:
		keep = a.Annotations
	case kind == replication.XA_PREPARE_LOG_EVENT:
		return a.prepare(f)
	case kind == replication.EXECUTE_LOAD_QUERY_EVENT:
		a.tx.Gap = "a session has run LOAD DATA with a binlog_format other than ROW"
		a.endStatement()
	case f.flags()&replication.LOG_EVENT_IGNORABLE_F == 0:
		return fmt.Errorf("the log has an event of type %d, which this release does not know; upgrade it", kind)
	}
	if !keep {
		return nil
	}
	return a.tx.spool.add(f)
}

func (a *assembler) endStatement() {
	if a.state == standalone {
		a.state = complete
	}
}

// query recognizes the statements that control transactions. The server writes their texts itself.
func (a *assembler) query(f frame) error {
	q, err := decodeQuery(f)
	if err != nil {
		return err
	}
	a.tx.Thread = int64(q.SlaveProxyID)
	var rest []byte
	starts := func(words string) (found bool) {
		rest, found = bytes.CutPrefix(q.Query, []byte(words))
		return found
	}
	switch {
	case string(q.Query) == "BEGIN" || starts("XA START "):
		a.state, a.tx.Begin = open, int64(f.offset())
	case string(q.Query) == "COMMIT":
		a.state = complete
	case string(q.Query) == "ROLLBACK":
		a.tx.undo(0)
		a.state = complete
	case starts("SAVEPOINT "):
		a.savepoints = append(a.savepoints, savepoint{name: savepointName(rest), at: a.tx.spool.size()})
	case starts("ROLLBACK TO "):
		a.rollBackTo(savepointName(rest))
	case starts("XA END "):
		a.xid = string(rest)
	case starts("XA COMMIT "):
		a.xid, a.commits, a.state = string(rest), true, complete
	case starts("XA ROLLBACK "):
		a.forget(string(rest))
		a.tx.undo(0)
		a.state = complete
	default:
		a.endStatement()
		return a.tx.spool.add(f)
	}
	return nil
}

func (a *assembler) rollBackTo(name uint64) {
	for i, s := range slices.Backward(a.savepoints) {
		if s.name == name {
			a.tx.undo(s.at)
			a.savepoints = a.savepoints[:i+1]
			return
		}
	}
	a.tx.Gap = "it was rolled back to a savepoint that the log lacks"
}

// prepare ends the transaction as an empty one, and puts its content aside.
func (a *assembler) prepare(f frame) error {
	a.state = complete
	if onePhase := f.body()[0] != 0; onePhase {
		return nil
	}
	if len(a.tx.spool.recent) > preparedBytesMax {
		if err := a.tx.spool.flush(); err != nil {
			return err
		}
	}
	kept := a.tx.content
	kept.spool.recent = bytes.Clone(kept.spool.recent)
	a.forget(a.xid)
	a.prepared[a.xid] = kept
	a.tx.content = content{File: kept.File}
	return nil
}

// commit gives an XA COMMIT its content, and reports whether that is known.
func (a *assembler) commit() bool {
	kept, known := a.prepared[a.xid]
	if known {
		a.tx.spool.reset()
		a.tx.content = kept
		delete(a.prepared, a.xid)
	}
	return known
}

func (a *assembler) forget(xid string) {
	kept := a.prepared[xid]
	kept.spool.reset()
	delete(a.prepared, xid)
}

func (a *assembler) close() {
	a.tx.spool.reset()
	for xid := range a.prepared {
		a.forget(xid)
	}
}
