package confluent

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/values"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

const (
	// rejectionTTL is how long the registry's rejection of a schema stands for later records.
	rejectionTTL = 5 * time.Second
	// targetsMax is above the number of tables that one task captures.
	targetsMax = 10_000
)

// A choice says with which registered schema a record is written. At most one of register, id and
// latest is set; with none, the record's own schema is looked up.
type choice struct {
	register bool
	id       int // -1 if it is not set
	latest   bool
	strict   bool
}

func choiceOf(cfg connect.Config) choice {
	switch {
	case cfg.Bool("auto.register.schemas"):
		return choice{register: true, id: -1, strict: true}
	case cfg.Int("use.schema.id") >= 0:
		return choice{id: cfg.Int("use.schema.id"), strict: cfg.Bool("id.compatibility.strict")}
	case cfg.Bool("use.latest.version"):
		return choice{id: -1, latest: true, strict: cfg.Bool("latest.compatibility.strict")}
	}
	return choice{id: -1, strict: true}
}

func (c choice) byConfig() bool { return c.latest || c.id >= 0 }

// subjects finds the registered schemas with which records are written.
type subjects struct {
	choice
	registry   *serde.Registry
	schemaType sr.SchemaType
	part       connect.Part
	strategy   string
	normalize  bool
	latestTTL  time.Duration // negative for ever

	// targets is by text, because a connector can make a new *connect.Schema for each record.
	targets values.Cache[targetKey, target]
}

type targetKey struct {
	subject string
	text    [sha256.Size]byte
}

// A target is the registry's response for a schema.
type target struct {
	schema *serde.Schema
	err    error
	expiry time.Time // zero for never
}

func (t *target) current() bool { return t.expiry.IsZero() || time.Now().Before(t.expiry) }

func (s *subjects) name(topic, record string) (string, error) {
	switch {
	case s.strategy == topicName:
		return topic + "-" + string(s.part), nil
	case record == "":
		return "", fmt.Errorf("%s needs a struct with a name; set one with the transform SetSchemaMetadata", s.strategy)
	case s.strategy == recordName:
		return record, nil
	}
	return topic + "-" + record, nil
}

func (s *subjects) find(ctx context.Context, topic string, d mapping.Definition) target {
	subject, err := s.name(topic, d.Name)
	if err != nil {
		return target{err: err}
	}
	key := targetKey{subject: subject}
	if !s.byConfig() {
		key.text = sha256.Sum256([]byte(d.Text))
	}
	t, ok := s.targets.Get(key)
	if ok && t.current() {
		return t
	}
	t = target{}
	t.schema, t.err = s.request(ctx, subject, d.Text)
	switch t.err = classify(t.err); {
	case connect.IsRetriable(t.err):
		return t
	case t.err != nil:
		t.expiry = time.Now().Add(rejectionTTL)
	case s.latest && s.latestTTL >= 0:
		t.expiry = time.Now().Add(s.latestTTL)
	}
	s.targets.Put(key, t, len(subject))
	return t
}

func (s *subjects) request(ctx context.Context, subject, text string) (found *serde.Schema, err error) {
	own := sr.Schema{Schema: text, Type: s.schemaType}
	if s.normalize && !s.byConfig() {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	switch {
	case s.register:
		found, err = s.registry.Register(ctx, subject, own)
		if err != nil && strings.Contains(err.Error(), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL") {
			err = fmt.Errorf(`%w; to allow new fields, set "compatibilityPolicy" to "LENIENT" in the registry's config of the subject`, err)
		}
	case s.id >= 0:
		found, _, err = s.registry.Open(ctx, subject, schema.AppendID(nil, s.id))
	case s.latest:
		found, err = s.registry.Version(ctx, subject, serde.Latest)
	default:
		if found, err = s.registry.Lookup(ctx, subject, own); errors.Is(err, serde.ErrNotFound) {
			err = fmt.Errorf("%w; register the record's schema, or set auto.register.schemas or use.latest.version", err)
		}
	}
	if err == nil {
		err = checkType(found, s.schemaType)
	}
	return found, err
}

func checkType(s *serde.Schema, want sr.SchemaType) error {
	if s.Type() == want {
		return nil
	}
	converter := map[sr.SchemaType]string{sr.TypeAvro: "AvroConverter", sr.TypeProtobuf: "ProtobufConverter", sr.TypeJSON: "JsonSchemaConverter"}
	return fmt.Errorf("schema id %d is of type %s, which is for %s", s.ID(), s.Type(), converter[s.Type()])
}
