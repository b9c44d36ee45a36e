package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// checkRivals fails if another application claims one of the internal topics. Their names are
// APP-NAME-KIND, so a rival's name is the topic's up to one of its hyphens.
func (p *preparer) checkRivals(ctx context.Context, internal []need) error {
	names := map[string]bool{}
	for _, t := range internal {
		for i, c := range t.name[:strings.LastIndexByte(t.name, '-')] {
			if c == '-' && i > 0 && t.name[:i] != p.App {
				names[t.name[:i]+manifestSuffix] = true
			}
		}
	}
	// An application may well be forbidden to see topics that do not begin with its own name.
	found, err := p.describe(ctx, slices.Collect(maps.Keys(names)), kerr.TopicAuthorizationFailed)
	if err != nil {
		return err
	}
	for name, topic := range found {
		m, err := p.readManifest(ctx, topic)
		if _, foreign := errors.AsType[foreignError](err); foreign || errors.Is(err, kerr.TopicAuthorizationFailed) {
			continue
		}
		if err != nil {
			return err
		}
		for _, t := range internal {
			if m.claims(t.name) {
				return permanentf("%s needs the internal topic %q, which belongs to application %q; rename it or this application",
					t.user, t.name, strings.TrimSuffix(name, manifestSuffix))
			}
		}
	}
	return nil
}

// checkUnclaimed fails if a topic that the manifest does not claim has ever had records. An empty
// one is taken over, so that an administrator can create internal topics in advance.
func (p *preparer) checkUnclaimed(ctx context.Context, internal []need, found map[string]metadata, m *manifest) error {
	for _, t := range internal {
		if _, exists := found[t.name]; !exists || m.claims(t.name) {
			continue
		}
		ends, err := p.admin.ListEndOffsets(ctx, t.name)
		if err = errors.Join(err, ends.Error()); err != nil {
			return fmt.Errorf("cannot list the offsets of topic %q: %w", t.name, err)
		}
		for _, end := range ends[t.name] {
			if end.Offset == 0 {
				continue
			}
			// Another instance may have claimed and written it since m was read.
			latest, err := p.readManifest(ctx, m.topic)
			if err != nil {
				return err
			}
			if !latest.claims(t.name) {
				return permanentf("%s needs the internal topic %q, which exists, has records, and is not in the manifest %q; "+
					"rename it or this application, or delete the topic if nothing needs it", t.user, t.name, m.topic.name)
			}
			break
		}
	}
	return nil
}
