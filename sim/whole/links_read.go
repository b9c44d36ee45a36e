package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/record"
)

// sampleOffsets is how much of the end of a copy is compared amid the faults.
const sampleOffsets = 60

// bounds are the offsets of a partition at one site.
type bounds struct {
	topicID            [16]byte
	start, stable, end int64
}

// shown is a record or a marker as a consumer gets it.
type shown struct {
	key, value          string
	timestamp, producer int64
	marker              bool
	savedFrom           string // the value of savedHeader
}

// A view is a range of a partition under both isolation levels, by offset. Only uncommitted has the markers.
type view struct {
	bounds
	uncommitted, committed map[int64]shown
}

// logs has a view of each partition.
type logs map[partitionName]*view

func (l logs) ends() offsets {
	ends := offsets{}
	for p, v := range l {
		ends[p] = v.end
	}
	return ends
}

func linkedNames() (names []string) {
	for _, t := range linkedTopics {
		names = append(names, t.name)
	}
	return names
}

func (s *linkSite) listBounds(ctx context.Context, cl *kgo.Client, names ...string) (map[partitionName]bounds, error) {
	adm := kadm.NewClient(cl)
	topics, err := admin.FetchTopics(ctx, cl, names)
	starts, startsErr := adm.ListStartOffsets(ctx, names...)
	stables, stablesErr := adm.ListCommittedOffsets(ctx, names...)
	ends, endsErr := adm.ListEndOffsets(ctx, names...)
	if err := cmp.Or(err, startsErr, stablesErr, endsErr, starts.Error(), stables.Error(), ends.Error()); err != nil {
		return nil, err
	}
	all := map[partitionName]bounds{}
	for _, t := range topics {
		if t.ErrorCode != 0 || s.deleted[t.TopicID] {
			return nil, fmt.Errorf("topic %s is missing on %s", *t.Topic, s.name)
		}
		for _, p := range t.Partitions {
			start, hasStart := starts.Lookup(*t.Topic, p.Partition)
			stable, hasStable := stables.Lookup(*t.Topic, p.Partition)
			end, hasEnd := ends.Lookup(*t.Topic, p.Partition)
			if !hasStart || !hasStable || !hasEnd {
				return nil, fmt.Errorf("partition %d of %s is new", p.Partition, *t.Topic)
			}
			at := partitionName{topic: *t.Topic, number: p.Partition}
			all[at] = bounds{topicID: t.TopicID, start: start.Offset, stable: stable.Offset, end: end.Offset}
		}
	}
	return all, nil
}

func readView(ctx context.Context, cl *kgo.Client, p partitionName, b bounds) (*view, error) {
	read := func(to int64, committed bool) (map[int64]shown, error) {
		all := map[int64]shown{}
		reader := kclient.Reader{Client: cl, Topic: p.topic, TopicID: b.topicID, Partition: p.number, Committed: committed, Markers: !committed, Timeout: patience}
		return all, reader.Walk(ctx, b.start, to, func(batch record.Batch, r *record.Record) error {
			all[int64(r.Offset)] = shown{
				key:       string(r.Key),
				value:     string(r.Value),
				timestamp: r.Timestamp,
				producer:  int64(batch.ProducerID()),
				marker:    batch.Attributes().Control(),
				savedFrom: string(r.LastHeader(savedHeader)),
			}
			return nil
		})
	}
	uncommitted, err := read(b.end, false)
	if err != nil {
		return nil, err
	}
	committed, err := read(b.stable, true)
	return &view{bounds: b, uncommitted: uncommitted, committed: committed}, err
}

// readLogs reads all of some topics. It fails while a transaction is open in one.
func (s *linkSite) readLogs(names ...string) (all logs, err error) {
	all = logs{}
	return all, s.operate(recoveryMax, func(ctx context.Context, cl *kgo.Client) error {
		listed, err := s.listBounds(ctx, cl, names...)
		for p, b := range listed {
			if b.stable < b.end {
				return fmt.Errorf("%v on %s has a transaction that is open from offset %d", p, s.name, b.stable)
			}
		}
		for p, b := range listed {
			if all[p], err = readView(ctx, cl, p, b); err != nil {
				return err
			}
		}
		return err
	})
}

// sample requires the end of each copy to be in its source, and checks the standby's positions. A fault may prevent that.
func (w *linksWorld) sample() {
	_ = w.standby.operate(2*time.Second, func(ctx context.Context, standby *kgo.Client) error {
		primary := w.primary.client(w.primary.operator)
		defer primary.Close()
		_, _ = w.readPositions(ctx, standby, w.standby)
		copies, err := w.standby.listBounds(ctx, standby, linkedNames()...)
		sources, sourcesErr := w.primary.listBounds(ctx, primary, linkedNames()...)
		for p, b := range copies {
			source, found := sources[p]
			if b.start = max(b.start, source.start, b.end-sampleOffsets); !found || b.start >= b.end {
				continue
			}
			copied, err := readView(ctx, standby, p, b)
			b.topicID = source.topicID
			original, originalErr := readView(ctx, primary, p, b)
			if cmp.Or(err, originalErr) != nil {
				continue
			}
			w.coverage.count(coveredPrefixes)
			if err := cmp.Or(compareViews(p, original, copied), w.ledger.see(p, original), w.ledger.see(p, copied)); err != nil {
				w.standby.failf("while %s follows: %w", w.standby.name, err)
			}
		}
		return cmp.Or(err, sourcesErr)
	})
}

// compareViews compares two views from the later of their starts on. Compaction may have removed records from either.
func compareViews(p partitionName, source, other *view) error {
	compare := func(isolation string, a, b map[int64]shown) error {
		for _, offset := range slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))) {
			ours, inA := a[offset]
			theirs, inB := b[offset]
			if ours != theirs && offset >= max(source.start, other.start) && (inA && inB || p.topic != stockTopic.name) {
				return fmt.Errorf("the logs differ: under %s, offset %d of %v has %s, and on the primary %s", isolation, offset, p, theirs, ours)
			}
		}
		return nil
	}
	return cmp.Or(compare("read_uncommitted", source.uncommitted, other.uncommitted), compare("read_committed", source.committed, other.committed))
}

func (r shown) String() string {
	switch {
	case r == shown{}:
		return "nothing"
	case r.marker:
		return fmt.Sprintf("the marker %x of producer %d", r.key, r.producer)
	}
	return fmt.Sprintf("record %.8s of producer %d", r.value, r.producer)
}

// latest returns the offset of each key's last committed record.
func (v *view) latest() map[string]int64 {
	latest := map[string]int64{}
	for offset, r := range v.committed {
		latest[r.key] = max(latest[r.key], offset)
	}
	return latest
}

// readCaughtUp returns the primary's logs once no transaction is open, and the standby has the same ends.
func (w *linksWorld) readCaughtUp() (logs, error) {
	if err := w.tend(); err != nil {
		return nil, err
	}
	ends := map[*linkSite]offsets{w.primary: {}, w.standby: {}}
	for _, s := range w.sites() {
		err := s.operate(patience, func(ctx context.Context, cl *kgo.Client) error {
			listed, err := s.listBounds(ctx, cl, linkedNames()...)
			for p, b := range listed {
				if ends[s][p] = b.end; b.stable < b.end {
					return fmt.Errorf("a transaction hangs from offset %d of %v on %s", b.stable, p, s.name)
				}
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	if !maps.Equal(ends[w.primary], ends[w.standby]) {
		return nil, fmt.Errorf("the primary ends at %v, and the standby at %v", ends[w.primary], ends[w.standby])
	}
	return w.primary.readLogs(linkedNames()...)
}

// compareEveryReplica lets each node lead all that it has, and compares that with the final logs.
func (w *linksWorld) compareEveryReplica(s *linkSite, final logs) error {
	for _, n := range s.nodes {
		var got logs
		err := w.await("reading the replicas of "+n.host, func() (err error) {
			if err = s.operate(patience, n.takeLead); err == nil {
				got, err = s.readLogs(linkedNames()...)
			}
			return err
		})
		for p, want := range final {
			if err == nil {
				err = w.compareFinal(p, want, got[p])
			}
		}
		if err != nil {
			return fmt.Errorf("at the end, on %s of %s: %w", n.host, s.name, err)
		}
	}
	return nil
}

func (w *linksWorld) compareFinal(p partitionName, want, got *view) error {
	switch {
	case got == nil:
		return fmt.Errorf("%v is missing", p)
	case got.start > 0 && (p.topic != trimmedTopic.name || got.start > w.ledger.trimmedMost()):
		return fmt.Errorf("%v starts at offset %d, and nobody has deleted that much", p, got.start)
	case got.end < want.end:
		return fmt.Errorf("%v ends at offset %d, and on the primary at %d", p, got.end, want.end)
	case p.topic == stockTopic.name && !maps.Equal(got.latest(), want.latest()):
		return fmt.Errorf("the last records of the keys of %v are at %v, and on the primary at %v", p, got.latest(), want.latest())
	}
	maps.DeleteFunc(got.uncommitted, func(offset int64, r shown) bool { return offset >= want.end && r.marker }) // of a transaction without records
	return cmp.Or(compareViews(p, want, got), w.ledger.see(p, got))
}

// takeLead asks for the node to lead the linked partitions that it has. It returns nil only if it does already.
func (n *node) takeLead(ctx context.Context, cl *kgo.Client) error {
	topics, err := admin.FetchTopics(ctx, cl, linkedNames())
	id := int32(n.id)
	var others kadm.TopicsSet
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader != id && slices.Contains(p.Replicas, id) {
				rest := slices.DeleteFunc(p.Replicas, func(other int32) bool { return other == id })
				err = cmp.Or(err, assign(ctx, cl, partitionName{topic: *t.Topic, number: p.Partition}, append([]int32{id}, rest...)))
				others.Add(*t.Topic, p.Partition)
			}
		}
	}
	if err != nil || len(others) == 0 {
		return err
	}
	_, err = kadm.NewClient(cl).ElectLeaders(ctx, kadm.ElectPreferredReplica, others)
	return errors.Join(err, fmt.Errorf("other nodes have led %v so far", others))
}

// readSaved gives the ledger the records of every saved topic.
func (w *linksWorld) readSaved() error {
	for _, t := range w.ledger.terms[:handovers] {
		for _, name := range t.savedTopics {
			var saved logs
			err := w.await("reading "+name, func() (err error) {
				saved, err = t.from.readLogs(name)
				return err
			})
			original, _, _ := strings.Cut(name, savedInfix)
			for p, v := range saved {
				if err == nil {
					err = w.addSaved(t, partitionName{topic: original, number: p.number}, v)
				}
			}
			if err != nil {
				return fmt.Errorf("topic %s: %w", name, err)
			}
		}
	}
	return nil
}

func (w *linksWorld) addSaved(t *term, p partitionName, v *view) error {
	once := map[*entry]bool{}
	for _, r := range v.committed {
		offset, err := strconv.ParseInt(r.savedFrom, 10, 64)
		if err != nil {
			return fmt.Errorf("%s has no header %s", r, savedHeader)
		}
		e, err := w.ledger.identify(address{partitionName: p, offset: offset}, r, true)
		if err != nil {
			return err
		}
		if once[e] {
			return fmt.Errorf("%v is saved twice", e)
		}
		once[e] = true
		t.saved[e] = true
		w.coverage.count(coveredSaved)
		if offset < t.ends[p].End {
			w.coverage.count(coveredSavedEarly)
		}
	}
	return nil
}

// readPositions returns the positions of all groups at a site. It fails the world for one that would skip records.
func (w *linksWorld) readPositions(ctx context.Context, cl *kgo.Client, s *linkSite) (map[groupPartition]int64, error) {
	groups := []string{lastingGroup}
	for term := range handovers + 1 {
		groups = append(groups, groupOfTerm(term))
	}
	positions := map[groupPartition]int64{}
	for group, fetched := range kadm.NewClient(cl).FetchManyOffsets(ctx, groups...) {
		if err := cmp.Or(fetched.Err, fetched.Fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, fmt.Errorf("the positions of group %s: %w", group, err)
		}
		fetched.Fetched.Each(func(o kadm.OffsetResponse) {
			positions[groupPartition{group: group, partitionName: partitionName{topic: o.Topic, number: o.Partition}}] = o.At
		})
	}
	for at, offset := range positions {
		w.coverage.count(coveredPositions)
		if most := w.ledger.positionMax(at); offset > most {
			s.failf("on %s, %v is at offset %d, but has read this log only up to %d", s.name, at, offset, most)
		}
	}
	return positions, nil
}

// checkPositions requires that no group is beyond an end.
func (w *linksWorld) checkPositions(s *linkSite, ends offsets) error {
	return s.operate(patience, func(ctx context.Context, cl *kgo.Client) error {
		positions, err := w.readPositions(ctx, cl, s)
		for at, offset := range positions {
			if offset > ends[at.partitionName] {
				s.failf("on %s, %v is at offset %d, beyond the end at %d", s.name, at, offset, ends[at.partitionName])
			}
		}
		return err
	})
}

// checkTakenPositions checks the site that has just taken over. After a promotion it must have every commit.
func (w *linksWorld) checkTakenPositions() error {
	s := w.standby
	return w.insist("reading the positions on "+s.name, func() error {
		return s.operate(patience, func(ctx context.Context, cl *kgo.Client) error {
			positions, err := w.readPositions(ctx, cl, s)
			for at, least := range w.ledger.promotedPositions() {
				if err == nil && positions[at] < least {
					return fmt.Errorf("the promotion has lost a commit: %v is at offset %d instead of %d", at, positions[at], least)
				}
			}
			return err
		})
	})
}
