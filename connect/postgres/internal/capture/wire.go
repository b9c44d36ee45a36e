package capture

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// confirmInterval is how often the server hears from a task, well within its wal_sender_timeout.
const confirmInterval = time.Second

const (
	// askAfter is how long the server may be quiet before it is asked for a reply.
	askAfter = 3 * time.Second
	// silenceMin is the shortest silence that is reported.
	silenceMin = 4 * askAfter
)

var (
	errStreamEnded = errors.New("the server has ended replication")
	errSilent      = errors.New("the server's process that reads the slot does not answer")
)

// wire is a connection that streams. It goes on confirming while the worker does not poll, which
// keeps the server from dropping the connection when the brokers are slow.
type wire struct {
	// mu guards conn and quiet. A poll holds it from start to end.
	mu   sync.Mutex
	conn *pgconn.PgConn
	// quiet counts the confirmations since the last message.
	quiet   int
	stored  *atomic.Uint64
	stop    chan struct{}
	running sync.WaitGroup
}

func openWire(ctx context.Context, cfg *Config, from pglogrepl.LSN, stored *atomic.Uint64) (*wire, error) {
	conn, err := cfg.Server.ConnectReplication(ctx)
	if err != nil {
		return nil, err
	}
	args := []string{"proto_version '1'", "publication_names " + catalog.Literal(catalog.Quote(cfg.Publication))}
	if err := pglogrepl.StartReplication(ctx, conn, catalog.Quote(cfg.Slot), from, pglogrepl.StartReplicationOptions{PluginArgs: args}); err != nil {
		catalog.Close(conn)
		return nil, err
	}
	w := &wire{conn: conn, stored: stored, stop: make(chan struct{})}
	w.running.Go(func() {
		for tick, stopped := time.Tick(confirmInterval), false; !stopped; {
			select {
			case <-tick:
			case <-w.stop:
				stopped = true
			}
			w.confirm()
		}
	})
	return w, nil
}

// confirm sends the stored LSN. The server ignores zero.
func (w *wire) confirm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.conn.Conn().SetWriteDeadline(time.Now().Add(10 * confirmInterval))
	w.quiet++
	status := pglogrepl.StandbyStatusUpdate{WALWritePosition: pglogrepl.LSN(w.stored.Load()), ReplyRequested: w.silence() >= askAfter}
	if pglogrepl.SendStandbyStatusUpdate(context.Background(), w.conn, status) != nil {
		_ = w.conn.Conn().Close() // so that receive fails
	}
}

// silence returns how long no message has been received. The caller holds mu.
func (w *wire) silence() time.Duration { return time.Duration(w.quiet) * confirmInterval }

// checkSilence is called when receive has found nothing. The caller holds mu.
func (w *wire) checkSilence(patience time.Duration) error {
	if w.silence() <= max(patience, silenceMin) {
		return nil
	}
	return fmt.Errorf("%w; it has the ID %d, and has been silent for %v. Unless it is decoding a large transaction, end it, or check the network",
		errSilent, w.conn.PID(), w.silence())
}

// waitUntil sets when receive gives up. The caller holds mu.
func (w *wire) waitUntil(deadline time.Time) { _ = w.conn.Conn().SetReadDeadline(deadline) }

// receive returns the next message of the replication protocol, which is valid until the next call,
// or nil at the deadline. The caller holds mu.
func (w *wire) receive() ([]byte, error) {
	for {
		message, err := w.conn.ReceiveMessage(context.Background())
		if pgconn.Timeout(err) && !w.conn.IsClosed() {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		w.quiet = 0
		switch m := message.(type) {
		case *pgproto3.CopyData:
			if len(m.Data) > 0 {
				return m.Data, nil
			}
		case *pgproto3.ErrorResponse:
			return nil, pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyDone, *pgproto3.CommandComplete:
			return nil, errStreamEnded
		}
	}
}

func (w *wire) close() {
	close(w.stop)
	w.running.Wait()
	catalog.Close(w.conn)
}
