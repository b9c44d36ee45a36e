package link

import (
	"context"
	"strings"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/link/diverge"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// heldShown is how many groups, ACLs or subjects a reversal names.
const heldShown = 20

// noteOwnTopics names the writable topics that the link would select, but that the source has no copy of.
func (v *reversal) noteOwnTopics(ctx context.Context) {
	copies, err := formerCopies(ctx, v.pair)
	if err != nil || len(v.cmd.Topics) > 0 {
		return
	}
	copied := make(map[string]bool)
	img := v.cfg.Image()
	for _, source := range copies {
		if t, ok := img.TopicByID(source.Lineage.SourceID); ok {
			copied[t.Name] = true
		}
	}
	spec := &v.pair.Spec
	selected, _ := spec.Topics.Compile() // a pair's Spec has been checked
	var own []string
	for t := range img.Topics() {
		name, prefixed := strings.CutPrefix(t.Name, spec.Prefix)
		if prefixed && selected.MatchTopic(spec.SourcePrefix+name) && !copied[t.Name] && !t.Link.ReadOnly() && !strings.Contains(t.Name, savedInfix) {
			own = append(own, t.Name)
		}
	}
	if len(own) > 0 {
		v.note("The source has no copy of %s: %s. They stay writable here, and this cluster alone has their records. "+
			"Delete those that were deleted there on purpose, or a later link brings them back.",
			prose.Count(len(own), "topic"), prose.FirstNames(own))
	}
}

// noteHeld brings all but the records in line, and says what cannot follow.
func (v *reversal) noteHeld(ctx context.Context, r *runner) {
	defer r.loops.hold()()
	r.survey(ctx)
	if r.state() != linkapi.LinkActive {
		return
	}
	var missing []string
	for _, f := range r.followers {
		missing = append(missing, notFollowing(f.what, f.sync(ctx, r.Pair))...)
	}
	for _, text := range missing[:min(len(missing), heldShown)] {
		v.note("Note that %s.", text)
	}
	if len(missing) > heldShown {
		v.note("More does not follow; see moldau link status.")
	}
}

// noteTrimmed says how much of a topic's beginning goes because the source has deleted it.
func (v *reversal) noteTrimmed(topic string, cuts []diverge.Cut) {
	var offsets ids.Offset
	for _, c := range cuts {
		offsets += max(0, min(c.Theirs.Start, c.Diverges)-c.Start)
	}
	if offsets > 0 && !v.pair.Spec.OwnRetention {
		v.note("The source has deleted the oldest %d offsets that topic %s has here. They are deleted here too, and not saved; --own-retention keeps them.", offsets, topic)
	}
}
