package bucket

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// An Area is a folder of a bucket with logs of its own, under the same keys as in the others.
type Area string

// The areas.
const (
	Tiered  Area = ""        // attached logs, at the top of the bucket
	Backup  Area = "backup"  // restore points, tails, and the copies of logs that are not tiered
	Secrets Area = "secrets" // copies whose segments and tails are encrypted
)

// ErrNoKey is the error for an encrypted object if there is no key.
var ErrNoKey = errors.New("it is encrypted; set backup.key.file to the backup's key")

// Source says whose object a borrowed segment is. The number of the partition is the same.
type Source struct {
	URL   string      `json:"url,omitempty"` // of another bucket, or empty
	Area  Area        `json:"area,omitempty"`
	Topic ids.TopicID `json:"topicId"`
}

// places opens the areas of one bucket, and other buckets. All share the cache, since the random id
// in a key gives it one content everywhere.
type places struct {
	root    objstore.Store
	options Options
	cache   *cache

	mu     sync.Mutex // leaf
	areas  map[Area]*Bucket
	others map[string]*places // by URL
}

func (p *places) in(area Area) *Bucket {
	p.mu.Lock()
	defer p.mu.Unlock()
	if b := p.areas[area]; b != nil {
		return b
	}
	b := &Bucket{store: p.root, cache: p.cache, cached: &Bucket{cache: p.cache}, places: p}
	if area != Tiered {
		b.store = objstore.Prefixed(p.root, string(area)+"/")
	}
	if area == Secrets {
		b.store = objstore.Encrypted(b.store, p.options.Key, ErrNoKey, holdsRecords)
	}
	if p.areas == nil {
		p.areas = map[Area]*Bucket{}
	}
	p.areas[area] = b
	return b
}

func holdsRecords(key string) bool {
	return strings.HasSuffix(key, SegmentSuffix) || strings.HasSuffix(key, tailSuffix)
}

func (p *places) at(url string) (*places, error) {
	if url == "" {
		return p, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if other := p.others[url]; other != nil {
		return other, nil
	}
	if p.options.Open == nil {
		return nil, fmt.Errorf("the records are in another bucket, %s", url)
	}
	store, err := p.options.Open(url)
	if err != nil {
		return nil, fmt.Errorf("opening the bucket %s, which the records were restored from: %w", url, err)
	}
	if p.others == nil {
		p.others = map[string]*places{}
	}
	p.others[url] = &places{root: lender{store}, options: p.options, cache: p.cache}
	return p.others[url], nil
}

// In returns an area of the same bucket.
func (b *Bucket) In(area Area) *Bucket { return b.places.in(area) }

// Key returns the key of the area Secrets, or nil.
func (b *Bucket) Key() *objstore.Key { return b.places.options.Key }

// Home returns the area and the partition that have the object of a segment of p.
func (b *Bucket) Home(p Partition, s Segment) (*Bucket, Partition, error) {
	if !s.Borrowed() {
		return b, p, nil
	}
	p.Topic = s.Source.Topic
	if b.store == nil {
		return b, p, nil // the view from Cached
	}
	if a := s.Source.Area; a != Tiered && a != Backup && a != Secrets {
		return nil, p, fmt.Errorf("the segment at offset %d is in the area %q: %w", s.Base, a, ErrNewerFormat)
	}
	home, err := b.places.at(s.Source.URL)
	if err != nil {
		return nil, p, err
	}
	return home.in(s.Source.Area), p, nil
}
