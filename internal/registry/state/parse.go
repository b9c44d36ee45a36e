package state

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/formats"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

type digest = [sha256.Size]byte

// generationBytes bounds the text, with imports, in each of the parser's two generations. A parsed
// schema is some tens of times as large as its text.
const generationBytes = 256 << 10

// A parser remembers the schemas that were used last. When its young generation is full, the old one
// is dropped.
type parser struct {
	mu         sync.Mutex
	young, old map[digest]schema.Schema
	bytes      int // of young
}

// parse returns a schema that it remembers, or else calls parse.
func (p *parser) parse(src schema.Source, parse func(schema.Source) (schema.Schema, error)) (parsed schema.Schema, err error) {
	h, size := sha256.New(), 0
	for _, im := range append([]schema.Import{{Name: string(src.Format), Text: src.Text}}, src.Imports...) {
		hashStrings(h, fmt.Sprintln(len(im.Name), len(im.Text)), im.Name, im.Text)
		size += len(im.Text)
	}
	d := digest(h.Sum(nil))
	p.mu.Lock()
	parsed, young := p.young[d]
	if !young {
		parsed = p.old[d]
	}
	p.mu.Unlock()
	if parsed == nil {
		parsed, err = parse(src)
	}
	if err == nil && !young {
		p.keep(d, parsed, size)
	}
	return parsed, err
}

func (p *parser) keep(d digest, parsed schema.Schema, size int) {
	const overhead = 256 // what even the smallest schema costs, in bytes of text
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes += size + overhead; p.young == nil || p.bytes > generationBytes {
		p.young, p.old, p.bytes = map[digest]schema.Schema{}, p.young, size+overhead
	}
	p.young[d] = parsed
}

// Within returns the same state, which calls reserve with the cost of each schema before it parses that.
// Once reserve has failed, the caller must discard what the state returns.
func (s *State) Within(reserve schema.Reserve) *State {
	metered := *s
	metered.reserve = reserve
	return &metered
}

func (s *State) parseAnew(src schema.Source) (schema.Schema, error) {
	if s.reserve != nil && len(src.Text) <= schema.TextBytesMax { // Parse rejects a longer one at no cost
		if err := s.reserve(formats.ParseCost(src)); err != nil {
			return nil, err
		}
	}
	return formats.Parse(src)
}

// source gathers all that the content of a subject refers to. allow, unless it is nil, can reject each
// subject among that.
func (s *State) source(subject string, c *Content, allow func(subject string) error) (schema.Source, error) {
	imports, err := schema.Imports(Qualified(contextOf(subject), c.References), func(ref schema.Reference) (string, []schema.Reference, error) {
		if allow != nil {
			if err := allow(ref.Subject); err != nil {
				return "", nil, err
			}
		}
		v := s.at(ref.Subject, ref.Version)
		if v == nil {
			return "", nil, errors.New("there is no such version; register it first")
		} else if v.Format() != c.Format() {
			return "", nil, fmt.Errorf("it has the type %s", v.Format())
		}
		return v.Text, Qualified(v.Context(), v.References), nil
	})
	return schema.Source{Format: c.Format(), Text: c.Text, Imports: imports}, err
}

func (s *State) parse(subject string, c *Content, allow func(subject string) error) (parsed schema.Schema, err error) {
	src, err := s.source(subject, c, allow)
	if err == nil {
		parsed, err = s.parser.parse(src, s.parseAnew)
	}
	if rejection, ok := errors.AsType[*Error](err); ok {
		return nil, rejection
	} else if err != nil {
		return nil, InvalidSchema.Errorf("Invalid schema of type %s: %v", c.Format(), err)
	}
	return parsed, nil
}

// Parse parses a stored version. allow is as in Request.
func (s *State) Parse(v *Version, allow func(subject string) error) (schema.Schema, error) {
	return s.parse(v.Subject, &v.Content, allow)
}

// forms remembers the digests of a version's text in its canonical and its normalized form, so that a
// search parses each version once.
type forms struct{ canonical, normalized atomic.Pointer[digest] }

func textOf(parsed schema.Schema, normalize bool) string {
	if normalize {
		return parsed.Normalized()
	}
	return parsed.Canonical()
}

// hasMaps reports whether the content can have Protobuf maps, whose forms differ in their canonical text.
func (c *Content) hasMaps() bool { return c.Type == schema.Protobuf && protoschema.MayHaveMaps(c.Text) }

// digestOf is equal for the schemas that are the same, or differ only in the form of Protobuf maps.
func digestOf(parsed schema.Schema, normalize bool) digest {
	if proto, ok := parsed.(*protoschema.Schema); ok {
		return sha256.Sum256([]byte(proto.Outline(normalize)))
	}
	return sha256.Sum256([]byte(textOf(parsed, normalize)))
}

// hasForm reports whether v has the digest d. It is false if v cannot be parsed.
func (s *State) hasForm(v *Version, normalize bool, d digest) bool {
	memo := &v.forms.canonical
	if normalize {
		memo = &v.forms.normalized
	}
	if memo.Load() == nil && !normalize && v.Form == canonicalForm {
		memo.Store(new(sha256.Sum256([]byte(v.Text))))
	}
	if memo.Load() == nil {
		src, missing := s.source(v.Subject, &v.Content, nil)
		parsed, err := s.parseAnew(src) // past the parser, whose cache a search would flush
		if missing != nil || err != nil {
			return false
		}
		memo.Store(new(digestOf(parsed, normalize)))
	}
	return *memo.Load() == d
}
