package binlog

import (
	"bufio"
	"bytes"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"

	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

func event(kind replication.EventType, body string) frame {
	f := append(make(frame, headerSize), body...)
	f[4] = byte(kind)
	return f.place(0)
}

const tableHeader = "\x01\x00\x00\x00\x00\x00\x00\x00"

var (
	gtid     = event(replication.GTID_EVENT, strings.Repeat("\x01", 25))
	tableMap = event(replication.TABLE_MAP_EVENT, tableHeader+"\x01d\x00\x01t\x00")
	xid      = event(replication.XID_EVENT, "12345678")
)

func query(text string) frame { return event(replication.QUERY_EVENT, string(make([]byte, 14))+text) }

func insert(data string) frame {
	return event(replication.WRITE_ROWS_EVENTv1, tableHeader+"\x01\x01"+data)
}

func payload(events ...frame) frame {
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	return event(replication.TRANSACTION_PAYLOAD_EVENT, "\x02\x01\x00\x00"+string(encoder.EncodeAll(slices.Concat(events...), nil)))
}

// packets returns what a server sends for some events.
func packets(summed bool, events ...frame) (sent []byte) {
	for _, f := range events {
		message := append([]byte{mysql.OK_HEADER}, f...)
		if summed {
			le.PutUint32(message[1+9:], f.size()+checksumSize)
			message = le.AppendUint32(message, crc32.ChecksumIEEE(message[1:]))
		}
		for n := mysql.MaxPayloadLen; n == mysql.MaxPayloadLen; message = message[n:] {
			n = min(n, len(message))
			sent = append(le.AppendUint32(sent, uint32(n)), message[:n]...)
		}
	}
	return sent
}

// committed returns the gaps, rows and statements of the transactions in what a server has sent.
func committed(summed bool, sent []byte) (all []string, _ error) {
	r := newReader(&catalog.DB{}, &wire{input: bufio.NewReader(bytes.NewReader(sent))}, Options{Wants: func(_, _ []byte) bool { return true }})
	r.summed, r.previous = summed, new(position.Set)
	a := &r.assembler
	defer a.close()
	for {
		if err := r.step(); err != nil {
			return all, err
		}
		if a.state != complete {
			continue
		}
		if a.state = between; a.commits && !a.commit() || a.tx.Gap != "" {
			all = append(all, "gap")
		}
		for e, err := a.tx.Next(); e != nil || err != nil; e, err = a.tx.Next() {
			if err != nil {
				return all, err
			}
			if e.Kind != TableMap {
				all = append(all, string(e.Data))
			}
		}
	}
}

var cases = map[string]struct {
	events []frame // after the start of a transaction
	want   string
}{
	"savepoints": {want: "a d", events: []frame{insert("a"), query("SAVEPOINT `x`"), insert("b"), query("SAVEPOINT `y`"), insert("c"),
		query("ROLLBACK TO `y`"), query(`ROLLBACK TO "X"`), insert("d"), xid}},
	"savepoint set twice":      {want: "a", events: []frame{query("SAVEPOINT x"), insert("a"), query("SAVEPOINT x"), insert("b"), query("ROLLBACK TO x"), xid}},
	"unknown savepoint":        {want: "gap", events: []frame{query("ROLLBACK TO x"), xid}},
	"statement in a rollback":  {want: "DELETE", events: []frame{insert("a"), query("DELETE"), query("ROLLBACK")}},
	"transaction without end":  {want: "DROP", events: []frame{insert("a"), gtid, query("DROP")}},
	"incident":                 {want: "gap gap", events: []frame{xid, event(replication.INCIDENT_EVENT, ""), gtid, event(replication.INCIDENT_EVENT, "")}},
	"LOAD DATA as a statement": {want: "gap", events: []frame{event(replication.EXECUTE_LOAD_QUERY_EVENT, ""), xid}},
	"compressed":               {want: "a b", events: []frame{payload(insert("a"), insert("b"), xid)}},
	"XA": {want: "DROP a", events: []frame{insert("a"), query("XA END 1"), event(replication.XA_PREPARE_LOG_EVENT, "\x00"),
		gtid, query("DROP"), gtid, query("XA COMMIT 1")}},
}

func begun(events ...frame) []frame {
	return append([]frame{gtid, query("BEGIN"), tableMap}, events...)
}

func TestWhatCommits(t *testing.T) {
	for name, c := range cases {
		if got, err := committed(true, packets(true, begun(c.events...)...)); err != io.EOF || strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func TestEventThatFillsItsPacketAndTheSpool(t *testing.T) {
	large := strings.Repeat("b", mysql.MaxPayloadLen-1-len(insert("")))
	got, err := committed(false, packets(false, begun(insert("a"), insert(large), insert("c"), xid)...))
	if err != io.EOF || !slices.Equal(got, []string{"a", large, "c"}) {
		t.Errorf("got %.10q, %v", got, err)
	}
}

func TestDamageIsNeverDelivered(t *testing.T) {
	start := packets(true, begun()...)
	for _, f := range []frame{insert("a"), payload(insert("a"))} {
		for i := range len(f) + checksumSize {
			sent := slices.Concat(start, packets(true, f, xid))
			sent[len(start)+5+i] ^= 0x0c
			if got, err := committed(true, sent); got != nil || err == io.EOF {
				t.Errorf("byte %d of %s: got %q, %v", i, f.kind(), got, err)
			}
		}
	}
}

// FuzzReader checks that no input panics, and that an input which is cut gives a start of the same result.
func FuzzReader(f *testing.F) {
	for _, c := range cases {
		f.Add(packets(false, begun(c.events...)...))
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		whole, _ := committed(false, sent)
		cut, _ := committed(false, sent[:len(sent)*9/10])
		if len(cut) > len(whole) || !slices.Equal(cut, whole[:len(cut)]) {
			t.Errorf("got %q of a part, and %q of the whole", cut, whole)
		}
	})
}
