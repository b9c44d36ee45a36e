package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// TieredConfig is the topic config that turns tiered storage on.
const TieredConfig = "remote.storage.enable"

// Tiering is the state of a tiered partition, as its leader reports it.
type Tiering struct {
	State           string   `json:"state" enum:"starting,backfilling,active,paused,stopping"`
	BackfillPercent *float64 `json:"backfill_percent" doc:"Of the offsets from before tiering was turned on; null unless the state is backfilling."`
	Held            bool     `json:"held" doc:"Replicas keep their local segments, because objects are lost, or not yet checked after a claim of the bucket or for a move."`
	Lost            bool     `json:"lost" doc:"Objects are lost from the bucket. The problem has the offsets, and the replicas that still have them."`

	LocalStartOffset  int64 `json:"local_start_offset" doc:"Records below it are only in the bucket."`
	UploadedEndOffset int64 `json:"uploaded_end_offset" doc:"The first offset that is not in the bucket."`
	RemoteOnlyOffsets int64 `json:"remote_only_offsets" doc:"How many offsets are in the bucket, but not on the leader's disk."`

	LocalBytes    int64 `json:"local_bytes" doc:"On the leader's disk."`
	RemoteBytes   int64 `json:"remote_bytes"`
	RemoteObjects int64 `json:"remote_objects" doc:"Those that hold records."`

	WaitingBytes      int64   `json:"waiting_bytes" doc:"In closed segments that are not uploaded."`
	WaitingAgeSeconds float64 `json:"waiting_age_seconds" doc:"The age of the first record in those segments, by its timestamp; 0 if there is none."`

	Problem *Problem `json:"problem" doc:"Why uploads, deletions or reads fail; null if none does."`
}

func newTiering(r wire.TieredReplica) *Tiering {
	t := &Tiering{
		State:             r.State,
		Held:              r.Held,
		Lost:              r.Loss != nil,
		LocalStartOffset:  r.LocalStart,
		UploadedEndOffset: r.UploadedEnd,
		RemoteOnlyOffsets: max(0, min(r.LocalStart, r.UploadedEnd)-r.Start),
		LocalBytes:        r.LocalBytes,
		RemoteBytes:       r.RemoteBytes,
		RemoteObjects:     r.RemoteObjects,
		WaitingBytes:      r.WaitingBytes,
		WaitingAgeSeconds: float64(r.WaitingAgeMs) / 1000,
	}
	if r.BackfillEnd > r.Start {
		t.BackfillPercent = new(100 * float64(r.UploadedEnd-r.Start) / float64(r.BackfillEnd-r.Start))
	}
	if r.Problem != "" {
		t.Problem = new(tieringProblem("", r.Problem))
	}
	return t
}

// tieringProblem splits a problem of a wire.TieringReport into its cause, which follows prefix, and
// its advice.
func tieringProblem(prefix, text string) Problem {
	cause, advice, found := strings.Cut(text, "; ")
	if !found {
		advice = "check the bucket and the broker's log; moldau doctor tests every broker's access to the bucket"
	}
	return Problem{What: prefix + cause, Do: advice}
}

// RemoteUsage is what a topic has in the bucket.
type RemoteUsage struct {
	Bytes             int64
	RemoteOnlyOffsets int64 // whose records are not on the leaders' disks
	// Unreported is the number of partitions that the figures leave out: the leader is down, or is
	// Apache Kafka, or the caller may not describe the cluster.
	Unreported int

	topic kmsg.MetadataResponseTopic
}

// String returns the usage as the object of a sentence.
func (u *RemoteUsage) String() string {
	text := prose.Bytes(u.Bytes) + " in the bucket"
	if u.RemoteOnlyOffsets > 0 {
		text += ", with the only copy of the records at " + prose.Count(int(u.RemoteOnlyOffsets), "offset")
	}
	switch {
	case u.Unreported == 0:
		return text
	case u.Bytes == 0:
		return "its records in the bucket, whose size is unknown"
	}
	return fmt.Sprintf("%s, and an unknown amount of %s", text, prose.Count(u.Unreported, "more partition"))
}

// DescribeRemoteUsage returns what a topic has in the bucket, or nil if it is not tiered.
func DescribeRemoteUsage(ctx context.Context, client *kgo.Client, topic string) (*RemoteUsage, error) {
	topics, err := FetchTopics(ctx, client, []string{topic})
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	tiered, err := TopicConfig(ctx, client, topics, TieredConfig)
	if err != nil {
		return nil, err
	}
	value, known := tiered[topic]
	if known && !IsTrue(&value) {
		return nil, nil
	}
	leaders := PartitionLeaders(topics)
	usage := &RemoteUsage{Unreported: len(leaders)}
	for _, size := range PartitionSizes(ctx, client, leaders) {
		if t := size.Tiering; t != nil {
			usage.Bytes += t.RemoteBytes
			usage.RemoteOnlyOffsets += t.RemoteOnlyOffsets
			usage.Unreported--
		}
	}
	if !known && usage.Unreported == len(leaders) {
		return nil, nil
	}
	usage.topic = topics[0]
	return usage, nil
}

// DescribeUntiering returns what turning tiered storage off deletes of a topic, as the object of a
// sentence, or "" if it is not tiered.
func DescribeUntiering(ctx context.Context, client *kgo.Client, topic string) (string, error) {
	usage, err := DescribeRemoteUsage(ctx, client, topic)
	if usage == nil {
		return "", err
	}
	return usage.String() + FindShortReplicas(ctx, client, usage.topic).String(), nil
}

// IsTrue reports whether a broker reads the value of a boolean config as true.
func IsTrue(value *string) bool {
	return value != nil && strings.EqualFold(strings.TrimSpace(*value), "true")
}
