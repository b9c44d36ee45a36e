package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/security/certs"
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
	r, err := newRESTRegistry(cfg, transport, attemptTimeout)
	if err != nil {
		return nil, err
	}
	c := newChecker(r, cfg.Logger)
	context.AfterFunc(c.ctx, transport.CloseIdleConnections)
	return c, nil
}

func newRESTRegistry(cfg Config, transport http.RoundTripper, timeout time.Duration) (*restRegistry, error) {
	opts := []sr.ClientOpt{sr.URLs(cfg.URLs...), sr.UserAgent("moldau"), sr.HTTPClient(&http.Client{Transport: failOver{transport}, Timeout: timeout})}
	if cfg.User != "" {
		opts = append(opts, sr.BasicAuth(cfg.User, cfg.Password))
	}
	client, err := sr.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	return &restRegistry{client, serde.NewRegistry(client)}, nil
}

func newTransport(cfg Config) (*http.Transport, error) {
	transport := sockets.ForHTTP(&http.Transport{IdleConnTimeout: 10 * time.Second, TLSHandshakeTimeout: attemptTimeout})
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
	for _, warning := range trust.Warnings() {
		cfg.Logger.Warn(warning)
	}
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		conn, err := sockets.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return trust.Handshake(ctx, conn, address)
	}
	return transport, nil
}

// failOver turns a 5xx response into an error, because only that makes the client try its next URL.
type failOver struct{ http.RoundTripper }

func (f failOver) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := f.RoundTripper.RoundTrip(req)
	if err != nil || resp.StatusCode < http.StatusInternalServerError {
		return resp, err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, reasonBytesMax))
	return nil, fmt.Errorf("%s: %s", resp.Status, text)
}

// restRegistry asks a registry that has Confluent's REST API.
type restRegistry struct {
	client  *sr.Client
	schemas *serde.Registry
}

func (r *restRegistry) ask(ctx context.Context, q question) (*answer, error) {
	id, holder, err := r.find(ctx, q)
	switch {
	case err != nil:
		return nil, err
	case holder == "":
		return &answer{reason: fmt.Sprintf("has %s, which is not registered under subject %s", q.tag, q.subject())}, nil
	case q.demand == schema.RegisteredID:
		return &answer{}, nil
	}
	guards, err := r.guardsOf(ctx, holder, id)
	if err != nil {
		return nil, err
	}
	parsed, _, err := r.schemas.Open(ctx, "", schema.AppendID(nil, id))
	if err != nil && responseOf(err).StatusCode == 0 && !errors.Is(err, serde.ErrUnavailable) && ctx.Err() == nil {
		return &answer{reason: "has a schema that the broker cannot parse, so only the validation id accepts it", unparsed: err, guards: guards}, nil
	}
	return &answer{schema: parsed, guards: guards}, err
}

// find returns the id of the question's schema. holder is the question's subject, or the one that it
// is an alias of, and "" if that does not have the schema.
func (r *restRegistry) find(ctx context.Context, q question) (id int, holder string, err error) {
	id, subjects, err := r.subjectsOf(ctx, q.tag)
	switch response := responseOf(err); {
	case response.ErrorCode == sr.ErrSchemaNotFound.Code:
		return id, "", nil
	case err != nil && response.StatusCode != http.StatusForbidden:
		return id, "", err
	case slices.Contains(subjects, q.subject()):
		return id, q.subject(), nil
	}
	// The subject may be an alias. And if the broker may read it, an id that it may not read is another's.
	latest, err := r.client.SchemaByVersion(ctx, q.subject(), serde.Latest)
	if responseOf(err).ErrorCode == sr.ErrSubjectNotFound.Code {
		return id, "", nil
	}
	if err != nil || !slices.Contains(subjects, latest.Subject) {
		return id, "", err
	}
	return id, latest.Subject, nil
}

// responseOf returns the zero value unless err is the response of a registry.
func responseOf(err error) sr.ResponseError {
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		return *response
	}
	return sr.ResponseError{}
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
