package contract

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/certs"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

// Config says how to reach the schema registry.
type Config struct {
	// URLs are the instances of one registry, which are tried in order.
	URLs           []string
	User, Password string // for basic authentication, unless User is empty
	CAFile         string // "" trusts the system's CAs
	Logger         *slog.Logger
}

// attemptTimeout bounds a request to one instance, so that the next gets its turn.
const attemptTimeout = 3 * time.Second

// New returns a Checker. It does not connect.
func New(cfg Config) (*Checker, error) {
	transport, err := newTransport(cfg)
	if err != nil {
		return nil, err
	}
	opts := []sr.ClientOpt{sr.URLs(cfg.URLs...), sr.UserAgent("moldau"), sr.HTTPClient(&http.Client{Transport: transport, Timeout: attemptTimeout})}
	if cfg.User != "" {
		opts = append(opts, sr.BasicAuth(cfg.User, cfg.Password))
	}
	client, err := sr.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	c := newChecker(&restRegistry{client, serde.NewRegistry(client)}, cfg.Logger)
	context.AfterFunc(c.ctx, transport.CloseIdleConnections)
	return c, nil
}

func newTransport(cfg Config) (*http.Transport, error) {
	transport := &http.Transport{IdleConnTimeout: 10 * time.Second, TLSHandshakeTimeout: attemptTimeout}
	if cfg.CAFile == "" {
		return transport, nil
	}
	trust, err := certs.Open(certs.Settings{Truststore: certs.Store{Type: "PEM", Location: cfg.CAFile}}, func(err error) {
		if err != nil {
			cfg.Logger.Warn("cannot reload the CAs of the schema registry; keeping the previous ones", "file", cfg.CAFile, "err", err)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot load the CAs of the schema registry: %w", err)
	}
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return trust.Handshake(ctx, conn, address)
	}
	return transport, nil
}

// restRegistry asks a registry that has Confluent's REST API.
type restRegistry struct {
	client  *sr.Client
	schemas *serde.Registry
}

func (r *restRegistry) ask(ctx context.Context, q question) (*answer, error) {
	id, subjects, err := r.subjectsOf(ctx, q.tag)
	switch response, _ := errors.AsType[*sr.ResponseError](err); {
	case response != nil && response.ErrorCode == sr.ErrSchemaNotFound.Code, err == nil && !slices.Contains(subjects, q.subject()):
		return &answer{reason: fmt.Sprintf("has %s, which is not registered under subject %s", q.tag, q.subject())}, nil
	case err != nil:
		return nil, err
	case q.demand == schema.RegisteredID:
		return &answer{}, nil
	}
	parsed, _, err := r.schemas.Open(ctx, "", schema.AppendID(nil, id))
	return &answer{schema: parsed}, err
}

// subjectsOf returns a schema's id in the default context, and the subjects that have it there in a
// version that is not deleted.
func (r *restRegistry) subjectsOf(ctx context.Context, tag schema.Tag) (id int, subjects []string, err error) {
	if id = int(tag.ID); id < 0 {
		ids, err := r.client.SchemaIDsByGUID(ctx, tag.UUID())
		i := slices.IndexFunc(ids, func(c sr.ContextID) bool { return c.Context == schema.DefaultContext })
		if i < 0 {
			return id, nil, err
		}
		id = ids[i].ID
	}
	subjects, err = r.client.SubjectsByID(ctx, id)
	return id, subjects, err
}
