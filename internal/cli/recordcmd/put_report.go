package recordcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/configcmd"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// putReport prints what put has to say: warnings, acknowledgements, the summary and the reason for a
// failure.
type putReport struct {
	conn       *remote.Brokers
	topic      string
	batchBytes int32
	json       *json.Encoder // nil if acknowledgements are not printed
	noOffsets  bool          // with --acks 0 there is no response to take them from
	// topicMissing is set while the topic is not known to exist. The producer's callback owns it
	// between begin and finish.
	topicMissing bool

	bar *display.ProgressBar // also orders the lines that the source and the producer's callback write
}

func newPutReport(env *command.Env, conn *remote.Brokers, flags *putFlags, output *command.OutputFlag, topic string) *putReport {
	r := &putReport{conn: conn, topic: topic, batchBytes: flags.batchBytesMax, noOffsets: flags.acks == "0", bar: env.NewProgressBar()}
	if output.JSON() {
		r.json, r.bar = json.NewEncoder(env.Stdout), env.NewProgressBarBesideOutput()
	}
	return r
}

func (r *putReport) warn(text string) { r.bar.Note("warning: %s", text) }

// begin notes whether the topic exists, before the first record can create it.
func (r *putReport) begin(ctx context.Context, client *kgo.Client) {
	r.topicMissing = errors.Is(r.lookUpTopic(ctx, client), kerr.UnknownTopicOrPartition)
}

// lookUpTopic returns nil if the topic exists. It does not create it.
func (r *putReport) lookUpTopic(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, r.conn.Timeout)
	defer cancel()
	topics, err := admin.FetchTopics(ctx, client.SeedBrokers()[0], []string{r.topic})
	if err != nil || len(topics) == 0 {
		return cmp.Or[error](err, kerr.UnknownTopicOrPartition)
	}
	return kerr.ErrorForCode(topics[0].ErrorCode)
}

// topicExists announces the topic if it was missing.
func (r *putReport) topicExists() {
	if r.topicMissing {
		r.topicMissing = false
		r.bar.Note("topic %q did not exist and was created", r.topic)
	}
}

func (r *putReport) acknowledged(record *kgo.Record) error {
	r.topicExists()
	if r.json == nil {
		return nil
	}
	offset := record.Offset
	if r.noOffsets {
		offset = -1
	}
	return r.json.Encode(struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
		Offset    int64  `json:"offset"`
	}{record.Topic, record.Partition, offset})
}

// finish prints the summary and returns the command's error.
func (r *putReport) finish(ctx context.Context, client *kgo.Client, result *putResult) error {
	r.bar.Close()
	if r.topicMissing && result.cause != nil {
		if err := r.lookUpTopic(ctx, client); err == nil {
			r.topicExists()
		} else if errors.Is(err, kerr.UnknownTopicOrPartition) && errors.Is(result.cause, errNotAcknowledged) {
			result.cause = err
		}
	}
	r.bar.Note("%d record%s written to %s", result.written, plural(result.written), r.topic)
	if result.cause == nil {
		return result.inputErr
	}
	if gap := describeGap(result); gap != "" {
		r.bar.Note("%s", gap)
	}
	return errors.Join(r.explain(ctx, client, result), result.inputErr)
}

// describeGap says which part of the input is stored after a failed delivery, unless none is.
func describeGap(result *putResult) string {
	first := result.failed[0]
	switch later := result.written - first.index; {
	case result.written == 0:
		return ""
	case later == 0:
		return fmt.Sprintf("everything before %v was written", first.at)
	default:
		return fmt.Sprintf("the first record that failed is %v; everything before it was written, and %d later record%s too", first.at, later, plural(later))
	}
}

// explain turns the first failure into an error that names a record, the cause and the next step.
func (r *putReport) explain(ctx context.Context, client *kgo.Client, result *putResult) error {
	cause := result.cause
	suspects := slices.DeleteFunc(slices.Clone(result.failed), func(d *delivery) bool { return admin.ErrorName(d.err) != admin.ErrorName(cause) })
	if len(suspects) == 0 {
		suspects = result.failed
	}
	_, rejected := errors.AsType[*kerr.Error](cause)
	switch {
	case errors.Is(cause, kerr.MessageTooLarge), errors.Is(cause, kerr.InvalidRecord), errors.Is(cause, kerr.InvalidTimestamp):
		return explainRejection(r.topic, cause, suspects, r.topicConfigs(ctx, client), r.batchBytes)
	case errors.Is(cause, kerr.UnknownTopicID):
		return fmt.Errorf("%v: topic %q was deleted while put was writing to it", suspects[0].at, r.topic)
	case errors.Is(cause, kerr.ClusterAuthorizationFailed): // no producer id for a user who may write nowhere
		return admin.TopicError(r.topic, kerr.TopicAuthorizationFailed, "")
	case errors.Is(cause, kerr.PolicyViolation):
		return fmt.Errorf("topic %q refuses writes (%s); if moldau topic describe says that it is linked, write to its source, or promote it", r.topic, admin.ErrorName(cause))
	case rejected:
		return admin.TopicError(r.topic, cause, "")
	case strings.Contains(cause.Error(), "invalid record partitioning choice"):
		return fmt.Errorf("%v: topic %q has no such partition; moldau topic describe %s lists its partitions, and -p -1 partitions by key", suspects[0].at, r.topic, r.topic)
	}
	return r.explainNoResponse(ctx, result)
}

// explainNoResponse is for records that no broker has either acknowledged or rejected.
func (r *putReport) explainNoResponse(ctx context.Context, result *putResult) error {
	what := "was not acknowledged"
	switch {
	case !errors.Is(result.cause, errNotAcknowledged):
		what += fmt.Sprintf(" (%v)", result.cause)
	case ctx.Err() != nil:
		what += " before put was interrupted"
	default:
		what += fmt.Sprintf(" within %v", remote.DeliveryTimeout(r.conn.Timeout))
	}
	if result.sent {
		what += " and may or may not have been written"
	} else {
		what += " and was not written"
	}
	advice := "run moldau cluster health to find the cause"
	if err := r.conn.DialErrors(); err != nil {
		advice = err.Error()
	} else if largest(result.failed).bytes > defaultRequestBytes {
		advice = "a record this large needs a higher socket.request.max.bytes on the brokers; if that is set, " + advice
	}
	return fmt.Errorf("topic %q: %v %s; %s", r.topic, result.failed[0].at, what, advice)
}

// topicConfigs returns the topic's configs, or none if they cannot be read.
func (r *putReport) topicConfigs(ctx context.Context, client *kgo.Client) map[string]string {
	configs := make(map[string]string)
	_ = r.conn.Administer(ctx, client, func(ctx context.Context, adm *kadm.Client) error {
		described, err := adm.DescribeTopicConfigs(ctx, r.topic)
		for _, d := range described {
			for _, c := range d.Configs {
				configs[c.Key] = c.MaybeValue()
			}
		}
		return err
	})
	return configs
}

// explainRejection finds the record that a rejected batch failed on. A broker rejects a batch as a
// whole, and franz-go drops its error message, so the reason is derived from the topic's configs.
func explainRejection(topic string, cause error, suspects []*delivery, configs map[string]string, batchBytes int32) error {
	if errors.Is(cause, kerr.MessageTooLarge) {
		return explainTooLarge(topic, largest(suspects), configs["max.message.bytes"], batchBytes)
	}
	compacted := strings.Contains(configs["cleanup.policy"], "compact")
	for _, d := range suspects {
		if compacted && d.keyless {
			return fmt.Errorf("%v: the record has no key, and topic %q is compacted, so it requires one (%s); set a key with -k or -K", d.at, topic, admin.ErrorName(cause))
		}
		if limit := exceededTimestampLimit(d, configs); limit != "" {
			return fmt.Errorf("%v: timestamp %d (%s) is further from the broker's clock than topic %q allows with %s=%s (%s); correct the timestamp or raise that config",
				d.at, d.timestamp.UnixMilli(), display.TimeText(d.timestamp.UnixMilli()), topic, limit, configs[limit], admin.ErrorName(cause))
		}
	}
	if contract := contractOf(configs); contract != "" && errors.Is(cause, kerr.InvalidRecord) {
		return fmt.Errorf("the batch that begins with %v breaks the contract of topic %q, %s (%s); encode records with a schema of its subject: --schema %[2]s-value, or --key-schema %[2]s-key",
			suspects[0].at, topic, contract, admin.ErrorName(cause))
	}
	return fmt.Errorf("the batch that begins with %v was rejected: %w", suspects[0].at, admin.TopicError(topic, cause, ""))
}

// contractOf returns the configs with which a topic demands schemas, or "".
func contractOf(configs map[string]string) string {
	var set []string
	for _, name := range []string{"schema.key.validation", "schema.value.validation"} {
		if value := configs[name]; value != "" && value != "none" {
			set = append(set, name+"="+value)
		}
	}
	return strings.Join(set, " and ")
}

// recordOverhead is about what a batch of one record takes besides the key, value and headers.
const recordOverhead = 100

func explainTooLarge(topic string, d *delivery, topicLimit string, batchBytes int32) error {
	limit, err := strconv.Atoi(topicLimit)
	switch {
	case d.bytes+recordOverhead > int(batchBytes):
		return fmt.Errorf("%v: %w", d.at, recordTooLarge(batchBytes))
	case err != nil:
		return fmt.Errorf("the batch with %v is too large for topic %q (MESSAGE_TOO_LARGE); raise max.message.bytes of the topic, or lower --batch-bytes", d.at, topic)
	case d.bytes+recordOverhead > limit:
		return fmt.Errorf("%v: the record of %d bytes is too large for topic %q (MESSAGE_TOO_LARGE); raise its max.message.bytes, which is %d", d.at, d.bytes, topic, limit)
	}
	return fmt.Errorf("the batch with %v is too large for topic %q (MESSAGE_TOO_LARGE); lower --batch-bytes to its max.message.bytes, which is %d", d.at, topic, limit)
}

// exceededTimestampLimit names the config that a record's timestamp violates by this machine's clock.
func exceededTimestampLimit(d *delivery, configs map[string]string) string {
	if d.timestamp.IsZero() {
		return ""
	}
	name, distance := "message.timestamp.after.max.ms", time.Until(d.timestamp)
	if distance < 0 {
		name, distance = "message.timestamp.before.max.ms", time.Since(d.timestamp)
	}
	if value, ok := configs[name]; ok && distance > configcmd.Millis(value) {
		return name
	}
	return ""
}

// largest returns the first of the largest records.
func largest(records []*delivery) *delivery {
	return slices.MaxFunc(records, func(a, b *delivery) int { return a.bytes - b.bytes })
}

func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}
