package clustercmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// keepEffects has, for each value of --keep, what a partition does if the bucket is ahead of it.
var keepEffects = map[string]string{
	"": "Each takes over the bucket's state. One that has other records at the same offsets keeps both, and stops tiering until you claim with --keep. " +
		"If a copy of this cluster wrote that state, use --keep local now.",
	bucketclaim.KeepBucket: "Partitions take over the bucket's state. If one conflicts with it, its records that were written since the restore are deleted.",
	bucketclaim.KeepLocal:  "Tiered partitions keep their own state. The bucket's records that the metadata lacks are deleted, even without a conflict.",
}

func printLines(w io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprintln(w, display.SafeText(line))
	}
}

func bucketState(p *bucketclaim.Preview) string {
	renewed := p.Renewed.UTC().Format(time.RFC3339)
	switch p.State {
	case bucketclaim.Ours:
		return "belongs to this cluster"
	case bucketclaim.Unowned:
		return "has no owner"
	case bucketclaim.OtherCluster:
		return fmt.Sprintf("belongs to cluster %s, which last renewed its claim at %s", p.Owner, renewed)
	case bucketclaim.Diverged:
		return "was last claimed at " + renewed + " with this cluster's id, but other metadata"
	}
	return "has an owner that cannot be read"
}

// effects returns the preview of a claim.
func (c *bucketClaim) effects(p *bucketclaim.Preview) []string {
	fenced := "any other cluster that uses it"
	switch p.State {
	case bucketclaim.OtherCluster:
		fenced = "cluster " + p.Owner
	case bucketclaim.Ours, bucketclaim.Diverged:
		fenced = "any copy of this cluster"
	}
	lines := []string{
		fmt.Sprintf("Bucket %s %s.", p.URL, bucketState(p)),
		"A claim fences " + fenced + ": it stops uploading, and its disks fill up.",
	}
	if len(p.Ahead) > 0 {
		lines = append(lines, fmt.Sprintf("The bucket is ahead of the metadata for %s (%s).", prose.Count(len(p.Ahead), "partition"), prose.FirstNames(p.Ahead)))
	}
	if len(p.Ahead) > 0 || c.keep != "" {
		lines = append(lines, keepEffects[c.keep])
	}
	if len(p.Strays) > 0 {
		lines = append(lines, fmt.Sprintf("The bucket has records of %s that the metadata does not list as tiered: %s.",
			prose.Count(len(p.Strays), "partition"), prose.FirstNames(p.Strays)))
	}
	if topics := c.topicsToTier(p); len(topics) > 0 {
		lines = append(lines, "A claim sets remote.storage.enable=true on "+prose.FirstNames(topics)+", which brings those records back.")
	}
	if p.Restored {
		lines = append(lines, "A claim pauses retention and compaction, because the topics' configs may be older than their records.")
	}
	return append(lines, c.lossEffects(p)...)
}

func (c *bucketClaim) lossEffects(p *bucketclaim.Preview) (lines []string) {
	if p.Missing > 0 {
		names := strings.Join(p.MissingNames, ", ")
		if p.Missing > len(p.MissingNames) {
			names += ", ..."
		}
		lines = append(lines, fmt.Sprintf("The bucket lacks the uploaded records of %s (%s).", prose.Count(p.Missing, "partition"), names))
	}
	if p.Older > 0 {
		lines = append(lines, fmt.Sprintf("It looks like an older copy: it has an earlier state of %d of them. After a claim, their leaders keep what is there.", p.Older))
	}
	if len(p.Lost) > 0 {
		lines = append(lines, fmt.Sprintf("Objects of %s are lost: %s.", prose.Count(len(p.Lost), "partition"), prose.FirstNames(p.Lost)))
	}
	switch {
	case c.acceptLoss:
		lines = append(lines, "--accept-loss gives up the records whose objects are lost, for good. All other records stay.")
	case len(p.Lost) > 0:
		lines = append(lines, "Restore them, or give up only their records with --accept-loss.")
	}
	return lines
}

// claimOutcome returns what a claim has done, and what it leaves to the operator.
func claimOutcome(r *claimResult) []string {
	lines := []string{"Claimed the bucket. Check the result with moldau cluster health."}
	if len(r.Tiered) > 0 {
		lines = append(lines, "Turned tiering back on for "+prose.FirstNames(r.Tiered)+".")
	}
	left := slices.DeleteFunc(slices.Clone(r.Strays), func(s bucketclaim.Stray) bool { return s.Exists && slices.Contains(r.Tiered, s.Topic) })
	if len(left) > 0 {
		lines = append(lines, "No consumer gets the bucket's records of "+prose.FirstNames(left)+".", "To do: "+bucketclaim.StrayAdvice(r.URL, left))
	}
	if r.Restored {
		lines = append(lines, "Retention and compaction are paused. Check retention.ms, retention.bytes and cleanup.policy of the topics, "+
			"then resume with moldau config unset cluster "+wire.RollbackConfig)
	}
	return lines
}
