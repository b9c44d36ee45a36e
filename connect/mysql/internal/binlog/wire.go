package binlog

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	driver "github.com/go-sql-driver/mysql"
	"github.com/google/uuid"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/internal/base/sockets"
)

const (
	// heartbeatPeriod is how often a server without news says so.
	heartbeatPeriod = 500 * time.Millisecond
	// firstOffset is that of a file's first event.
	firstOffset = 4
)

var (
	le = binary.LittleEndian

	errEnded = connect.Retriable(errors.New("the server has stopped sending its log"))
)

// A wire is a connection on which the server sends its log. Read yields the current message, which
// can span many packets.
type wire struct {
	client *client.Conn
	socket socket
	input  *bufio.Reader
	left   int  // bytes of the current packet
	more   bool // another packet continues the message
}

// A socket fails once reads have waited for patience in all, with no byte between them.
type socket struct {
	net.Conn
	patience, waited time.Duration
	// until, unless it is zero, ends a read earlier, with os.ErrDeadlineExceeded.
	until time.Time
}

func (s *socket) Read(p []byte) (int, error) {
	start := time.Now()
	deadline := s.until
	if deadline.IsZero() {
		deadline = start.Add(s.patience)
	}
	_ = s.SetReadDeadline(deadline) // a closed socket fails the read too
	n, err := s.Conn.Read(p)
	switch {
	case n > 0 || err == nil:
		s.waited = 0
		return n, nil
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return 0, connect.Retriable(fmt.Errorf("the connection for the log has ended: %v", err)) // never io.EOF
	}
	if s.waited += max(deadline.Sub(start), 0); s.waited >= s.patience {
		return 0, connect.Retriable(fmt.Errorf("the server has sent nothing for %s (connect.timeout.ms), not even a heartbeat", s.patience))
	}
	return 0, err
}

// dial logs in to the server of db, and has request ask for the log.
func dial(ctx context.Context, db *catalog.DB, request func(*wire) error) (*wire, error) {
	ctx, cancel := context.WithTimeout(ctx, db.Address.ConnectTimeout)
	defer cancel()
	conn, err := login(ctx, db.Address, db.Address.TLSConfig())
	if err != nil && db.Address.Security == tlsconfig.Prefer && strings.Contains(err.Error(), "does not support TLS") {
		conn, err = login(ctx, db.Address, nil)
	}
	if err != nil {
		return nil, marked(err)
	}
	// The client's buffer is empty between commands, so reading can go on below it.
	w := &wire{client: conn, socket: socket{Conn: conn.Conn.Conn, patience: db.Address.ConnectTimeout}}
	w.input = bufio.NewReaderSize(&w.socket, 128<<10)
	defer context.AfterFunc(ctx, w.close)()
	if err = w.introduce(db); err == nil {
		err = request(w)
	}
	if err != nil {
		w.close()
		return nil, marked(err)
	}
	return w, nil
}

func login(ctx context.Context, a *jdbc.Address, security *tls.Config) (*client.Conn, error) {
	address := net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port)))
	conn, err := sockets.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	dialed := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	return client.ConnectWithDialer(ctx, "tcp", address, a.User, a.Password, "", dialed, func(c *client.Conn) error {
		c.SetTLSConfig(security)
		return c.SetCollation("utf8mb4_general_ci") // which both products have
	})
}

// marked gives an error of go-mysql the form of those of a [catalog.DB].
func marked(err error) error {
	if e, ok := errors.AsType[*mysql.MyError](err); ok {
		converted := &driver.MySQLError{Number: e.Code, Message: e.Message}
		copy(converted.SQLState[:], e.State)
		err = converted
	}
	return jdbc.MySQLError(err)
}

// introduce sets the variables by which a replica says what it understands, under their old and new
// names. The checksum NONE concerns only the first event; the others come as they are stored.
func (w *wire) introduce(db *catalog.DB) error {
	result, err := w.client.Execute(db.ServerQuery())
	if err != nil {
		return err
	}
	if server, _ := result.GetString(0, 0); server != db.Server {
		return catalog.ErrOtherServer
	}
	_, err = w.client.Execute(fmt.Sprintf(`SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE',
		@master_heartbeat_period = %[1]d, @source_heartbeat_period = %[1]d, @slave_uuid = '%[2]s', @replica_uuid = '%[2]s',
		@mariadb_slave_capability = 4, net_write_timeout = %[3]s`, heartbeatPeriod.Nanoseconds(), uuid.NewString(), catalog.PatienceSeconds))
	return err
}

// replicaID is new for each connection, because a server disconnects the replica that had the ID before.
func replicaID() uint32 { return rand.Uint32() | 1<<31 }

func (w *wire) requestFile(name string, flags uint16) error {
	request := le.AppendUint32(nil, firstOffset)
	request = le.AppendUint16(request, flags)
	request = le.AppendUint32(request, replicaID())
	return w.send(mysql.COM_BINLOG_DUMP, append(request, name...))
}

func (w *wire) requestOfMariaDB(after position.Set, flags uint16) error {
	if _, err := w.client.Execute("SET @slave_gtid_strict_mode = 1, @slave_connect_state = '" + after.String() + "'"); err != nil {
		return err
	}
	return w.requestFile("", flags)
}

func (w *wire) requestOfMySQL(after position.Set) error {
	set, err := mysql.ParseMysqlGTIDSet(after.String())
	if err != nil {
		return err
	}
	encoded := set.Encode()
	request := le.AppendUint16(nil, replication.BINLOG_DUMP_NEVER_STOP)
	request = le.AppendUint32(request, replicaID())
	request = le.AppendUint32(request, 0) // the length of a file's name
	request = le.AppendUint64(request, firstOffset)
	request = le.AppendUint32(request, uint32(len(encoded)))
	return w.send(mysql.COM_BINLOG_DUMP_GTID, append(request, encoded...))
}

func (w *wire) send(command byte, request []byte) error {
	w.client.ResetSequence()
	return w.client.WritePacket(append([]byte{0, 0, 0, 0, command}, request...))
}

// await reports whether a message starts by a deadline.
func (w *wire) await(deadline time.Time) (bool, error) {
	w.socket.until = deadline
	_, err := w.input.Peek(1)
	w.socket.until = time.Time{}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return false, nil
	}
	return err == nil, err
}

// begin starts the next message, and fails unless that is an event.
func (w *wire) begin() error {
	if err := w.nextPacket(); err != nil {
		return err
	}
	if w.left == 0 {
		return errDamaged
	}
	w.left--
	switch kind, err := w.input.ReadByte(); {
	case err != nil || kind == mysql.OK_HEADER:
		return err
	case kind != mysql.ERR_HEADER:
		return errEnded
	}
	const textStart = len("NN#STATE")
	message, err := io.ReadAll(io.LimitReader(w, 64<<10))
	if err != nil || len(message) < textStart {
		return errEnded
	}
	return marked(&mysql.MyError{Code: le.Uint16(message), State: string(message[3:textStart]), Message: string(message[textStart:])})
}

// end checks that the message is read. If it has filled its last packet, an empty one follows.
func (w *wire) end() error {
	if w.left == 0 && w.more {
		if err := w.nextPacket(); err != nil {
			return err
		}
	}
	if w.left > 0 {
		return errDamaged
	}
	return nil
}

func (w *wire) nextPacket() error {
	header, err := w.input.Peek(4)
	if err != nil {
		return err
	}
	w.left = int(le.Uint32(header)) & mysql.MaxPayloadLen
	w.more = w.left == mysql.MaxPayloadLen
	_, err = w.input.Discard(len(header))
	return err
}

func (w *wire) Read(p []byte) (int, error) {
	for w.left == 0 {
		if !w.more {
			return 0, io.EOF
		}
		if err := w.nextPacket(); err != nil {
			return 0, err
		}
	}
	n, err := w.input.Read(p[:min(len(p), w.left)])
	w.left -= n
	return n, err
}

// close may be called during a read.
func (w *wire) close() { _ = w.socket.Close() }
