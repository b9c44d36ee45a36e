package streamscmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

// The manifest of a Streams application is described in docs/develop/format/streams-state.md. The library
// has its own reader, in streams/internal/topics. A test in streams/internal/integration runs this one against it.
const (
	manifestSuffix  = admin.StreamsManifestSuffix
	manifestVersion = 1
)

type streamsManifest struct {
	topics  []resetTopic // by name
	sources []string
	whole   []string // the sources that the application needs from their beginning
}

type manifestEntry struct {
	Version int      `json:"version"`
	Kind    string   `json:"kind,omitempty"`
	Topics  []string `json:"topics,omitempty"`
	Whole   []string `json:"whole,omitempty"`
}

var errNoManifest = errors.New("is not the manifest of a Streams application")

func readStreamsManifest(ctx context.Context, client *kgo.Client, app string) (*streamsManifest, error) {
	entries := map[string]manifestEntry{}
	topic := app + manifestSuffix
	p := admin.TopicPartition{Topic: topic}
	ranges, err := admin.ListRanges(ctx, client, []admin.TopicPartition{p})
	if err != nil {
		return nil, fmt.Errorf("reading topic %q: %w; nothing was deleted, try again", topic, err)
	}
	var invalid error
	reader := kclient.Reader{Client: client, Topic: topic}
	// From 0, so that a manifest whose first records were deleted is not taken for the whole.
	err = reader.Read(ctx, 0, ranges[p].End, func(r *kgo.Record) error {
		if r.Value == nil {
			delete(entries, string(r.Key))
		} else {
			entries[string(r.Key)], invalid = parseManifestRecord(app, r)
		}
		return invalid
	})
	if invalid != nil {
		return nil, invalid
	} else if err != nil {
		return nil, fmt.Errorf("%w; nothing was deleted, try again", err)
	}
	m := &streamsManifest{sources: entries["sources"].Topics, whole: entries["sources"].Whole}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if name, ok := strings.CutPrefix(key, "topic:"); ok {
			m.topics = append(m.topics, resetTopic{Name: name, Kind: entries[key].Kind})
		}
	}
	return m, nil
}

// parseManifestRecord accepts a claim only to a name that an internal topic of app can have.
func parseManifestRecord(app string, r *kgo.Record) (manifestEntry, error) {
	var e manifestEntry
	err := json.Unmarshal(r.Value, &e)
	if e.Version > manifestVersion {
		return e, fmt.Errorf("manifest %q has format %d, and this moldau reads format %d; use a newer one", r.Topic, e.Version, manifestVersion)
	}
	key := string(r.Key)
	valid := key == "sources" || key == "reset" || strings.HasPrefix(key, "store:")
	if name, ok := strings.CutPrefix(key, "topic:"+app+"-"); ok {
		valid = (e.Kind == "changelog" || e.Kind == "repartition") && strings.HasSuffix(name, "-"+e.Kind)
	}
	if err != nil || e.Version != manifestVersion || !valid {
		return e, fmt.Errorf("topic %q %w (see its record at offset %d), so nothing was deleted", r.Topic, errNoManifest, r.Offset)
	}
	return e, nil
}

// otherClaimant returns another application whose manifest has the topic, or "". Two can only have
// claimed it if they first started at the same moment.
func otherClaimant(ctx context.Context, client *kgo.Client, app, topic string, existing map[string]bool) (string, error) {
	for i, c := range topic {
		other := topic[:i]
		if c != '-' || other == app || !existing[other+manifestSuffix] {
			continue
		}
		m, err := readStreamsManifest(ctx, client, other)
		if errors.Is(err, errNoManifest) {
			continue
		}
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(m.topics, func(t resetTopic) bool { return t.Name == topic }) {
			return other, nil
		}
	}
	return "", nil
}

// markStreamsReset keeps the application from starting until its manifest is deleted.
func markStreamsReset(ctx context.Context, client *kgo.Client, app string) error {
	value, err := json.Marshal(manifestEntry{Version: manifestVersion})
	if err == nil {
		err = client.ProduceSync(ctx, &kgo.Record{Topic: app + manifestSuffix, Key: []byte("reset"), Value: value}).FirstErr()
	}
	if err != nil {
		return fmt.Errorf("writing topic %q: %w", app+manifestSuffix, err)
	}
	return nil
}
