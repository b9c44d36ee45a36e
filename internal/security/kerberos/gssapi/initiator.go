package gssapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/security/kerberos"
)

// fetchInterval is the least time between two requests for one broker's ticket, so that a client
// which keeps reconnecting does not flood the KDC.
const fetchInterval = 5 * time.Second

// A ticket is one as its client holds it.
type ticket struct {
	sealed messages.Ticket
	key    types.EncryptionKey
	end    time.Time
	// unanswered is set from when the ticket is sent until a broker accepts it. franz-go does not
	// report a rejection, after which a new ticket may help: the broker's key may have changed.
	unanswered atomic.Bool
}

// brokerTicket is what the KDC has said of one broker.
type brokerTicket struct {
	ticket  *ticket   // the last that it issued, or nil
	renewAt time.Time // after 80 % of that ticket's life
	asked   time.Time
	err     error // of the request at that time
}

func (b *brokerTicket) due() bool {
	wanted := b.ticket == nil || time.Now().After(b.renewAt) || b.ticket.unanswered.Load()
	return wanted && time.Since(b.asked) >= fetchInterval
}

// initiator is one principal as a client. Each request to the KDC starts from the keytab or the
// ticket cache as it is then, so both can be replaced while the client runs.
type initiator struct {
	credentials kerberos.Credentials
	kdc         *kdcClient
	// turn guards brokers. It is held while the KDC is asked, so waiting for it can be canceled.
	turn    chan struct{}
	brokers map[string]*brokerTicket // by host
}

func newInitiator(c kerberos.Credentials) (_ kerberos.Initiator, err error) {
	in := &initiator{credentials: c, turn: make(chan struct{}, 1), brokers: make(map[string]*brokerTicket)}
	if c.CacheFile != "" {
		in.credentials.Principal, _, err = readCache(c.CacheFile, c.Principal)
	} else {
		_, err = in.keys()
	}
	if err != nil {
		return nil, err
	}
	in.kdc = &kdcClient{conf: c.Conf, client: in.Principal(), dial: sockets.Dial}
	return in, nil
}

func (in *initiator) Name() string { return kerberos.Mechanism }

func (in *initiator) Principal() kerberos.Principal { return in.credentials.Principal }

func (in *initiator) Keytab() ([]byte, error) {
	if in.credentials.CacheFile != "" {
		return nil, errors.New("the tickets of a ticket cache expire; use a keytab")
	}
	keys, err := in.keys()
	if err != nil {
		return nil, err
	}
	return newestKeys(keys).Marshal()
}

func (in *initiator) keys() (*keytab.Keytab, error) {
	if path := in.credentials.KeytabFile; path != "" {
		return readKeytab(path, in.Principal())
	}
	return parseKeytab(in.credentials.Keytab, in.Principal())
}

// Authenticate implements sasl.Mechanism. The broker's principal has the host as it is in address:
// with a name from DNS, whoever controls DNS would choose which service proves its identity.
func (in *initiator) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	t, err := in.ticketFor(ctx, strings.ToLower(strings.TrimSuffix(host, ".")))
	if err != nil {
		return nil, nil, fmt.Errorf("%w as %s: %w", kerberos.ErrClient, in.Principal(), err)
	}
	t.unanswered.Store(true)
	x, err := newClientExchange(in.Principal(), t)
	if err != nil {
		return nil, nil, err
	}
	token, err := x.request()
	return x, token, err
}

// ticketFor keeps using a ticket until it expires if the KDC gives no new one.
func (in *initiator) ticketFor(ctx context.Context, host string) (*ticket, error) {
	select {
	case in.turn <- struct{}{}:
		defer func() { <-in.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	b := cmp.Or(in.brokers[host], new(brokerTicket))
	in.brokers[host] = b
	if b.due() {
		fresh, err := in.fetch(ctx, host)
		if ctx.Err() != nil { // which says nothing to the other clients that share the initiator
			return nil, ctx.Err()
		}
		b.asked = time.Now()
		if b.err = err; err == nil {
			b.ticket = fresh
			b.renewAt = fresh.end.Add(-time.Until(fresh.end) / 5)
		}
	}
	if b.err != nil && (b.ticket == nil || time.Now().After(b.ticket.end)) {
		return nil, b.err
	}
	return b.ticket, nil
}

func (in *initiator) fetch(ctx context.Context, host string) (_ *ticket, err error) {
	defer recoverMalformed(&err)
	granting, err := in.grantingTicket(ctx)
	if err != nil {
		return nil, err
	}
	service := kerberos.Principal{
		Parts: []string{in.credentials.ServiceName, host},
		Realm: cmp.Or(in.credentials.Conf.RealmOf(host), in.Principal().Realm),
	}
	t, err := in.kdc.serviceTicket(ctx, granting, service)
	if err != nil {
		return nil, fmt.Errorf("no ticket for %s: %w", service, err)
	}
	return t, nil
}

func (in *initiator) grantingTicket(ctx context.Context) (*ticket, error) {
	if path := in.credentials.CacheFile; path != "" {
		_, t, err := readCache(path, in.Principal())
		return t, err
	}
	keys, err := in.keys()
	if err != nil {
		return nil, err
	}
	return in.kdc.logIn(ctx, newestKeys(keys))
}
