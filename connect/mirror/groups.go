package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
)

// commitMark begins the metadata of the mirror's commits. The source offset follows.
const commitMark = "moldau.mirror.source.offset="

// A groupSyncer commits translated offsets for the partitions of one task.
type groupSyncer struct {
	cfg            *config
	logger         *slog.Logger
	source, target *kadm.Client
	targetOptions  []kgo.Opt
	partitions     func() []*partition

	// previous and current have the inexact translations of the last round and of this one.
	previous, current map[sourceOffset]estimate
	recountTime       context.Context // ends when this round has spent its time for recounts
}

type sourceOffset struct {
	partition *partition
	offset    int64
}

type estimate struct {
	target    int64
	recounted bool
}

func (g *groupSyncer) run(ctx context.Context) {
	for {
		if err := g.sync(ctx); err != nil && ctx.Err() == nil {
			g.logger.Warn("cannot mirror the offsets of all groups; retrying", "err", err)
		}
		if !kclient.Sleep(ctx, g.cfg.groupsInterval) {
			return
		}
	}
}

// sync goes through all groups, and returns the first error.
func (g *groupSyncer) sync(ctx context.Context) error {
	partitions := g.partitions()
	if len(partitions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	listed, failed := g.source.ListGroups(ctx) // the other brokers' groups, if one is down
	groups := slices.DeleteFunc(listed.Groups(), func(name string) bool {
		protocol := listed[name].ProtocolType
		return protocol != "" && protocol != "consumer" && protocol != "streams" || !g.cfg.groups.match(name) || g.cfg.excludedGroups.match(name)
	})
	if len(groups) == 0 {
		return failed
	}
	var targets []string
	for _, p := range partitions {
		targets = append(targets, p.topic.target)
	}
	slices.Sort(targets)
	starts, err := g.target.ListStartOffsets(ctx, slices.Compact(targets)...)
	failed = cmp.Or(failed, err)
	sources, copies := g.source.FetchManyOffsets(ctx, groups...), g.target.FetchManyOffsets(ctx, groups...)

	g.previous, g.current = g.current, map[sourceOffset]estimate{}
	g.recountTime, cancel = context.WithTimeout(ctx, adminTimeout/2)
	defer cancel()
	for name, source := range sources {
		target, ok := copies[name]
		if err = cmp.Or(source.Err, target.Err); err == nil && ok {
			err = g.commit(ctx, name, g.plan(partitions, starts, source.Fetched, target.Fetched))
		}
		if err != nil && failed == nil {
			failed = fmt.Errorf("group %q: %w", name, err)
		}
	}
	return failed
}

// plan returns the offsets to commit for a group, given those that it has on each side.
func (g *groupSyncer) plan(partitions []*partition, starts kadm.ListedOffsets, source, target kadm.OffsetResponses) (offsets kadm.Offsets) {
	for _, p := range partitions {
		at, committed := source.Lookup(p.topic.name, p.number)
		start, listed := starts.Lookup(p.topic.target, p.number)
		current, exists := target.Lookup(p.topic.target, p.number)
		if !committed || !listed || at.At < 0 || cmp.Or(at.Err, start.Err, current.Err) != nil {
			continue
		}
		translated := g.translate(sourceOffset{p, at.At}, start.Offset)
		if !exists || replaces(current.Offset, at.At, translated) {
			offsets.Add(kadm.Offset{
				Topic: p.topic.target, Partition: p.number, At: translated, LeaderEpoch: -1,
				Metadata: commitMark + strconv.FormatInt(at.At, 10),
			})
		}
	}
	return offsets
}

// replaces reports whether a translation replaces the offset that a group has on the target. That
// moves back only if it is the mirror's own commit and the group has moved back on the source.
func replaces(current kadm.Offset, source, translated int64) bool {
	text, own := strings.CutPrefix(current.Metadata, commitMark)
	was, _ := strconv.ParseInt(text, 10, 64)
	return translated > current.At || own && source < was
}

// translate returns the index's estimate for a group that is moving. An offset that has stayed for
// two rounds is that of a group which may be about to change clusters, and is worth a recount.
func (g *groupSyncer) translate(at sourceOffset, targetStart int64) int64 {
	target, inexact := at.partition.translate(at.offset, targetStart)
	if inexact == nil {
		return target
	}
	e, seen := g.current[at]
	if !seen {
		var stayed bool
		if e, stayed = g.previous[at]; stayed && !e.recounted && g.recountTime.Err() == nil {
			e = g.recount(at, *inexact)
		}
	}
	e.target = max(e.target, target)
	g.current[at] = e
	return e.target
}

// commit relies on the coordinator, which takes a commit from outside a group only while the group
// has no members. A check beforehand would race with a member that joins.
func (g *groupSyncer) commit(ctx context.Context, group string, offsets kadm.Offsets) error {
	if len(offsets) == 0 {
		return nil
	}
	committed, err := g.target.CommitOffsets(ctx, group, offsets)
	err = cmp.Or(err, committed.Error())
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.RebalanceInProgress) {
		return nil
	}
	return err
}
