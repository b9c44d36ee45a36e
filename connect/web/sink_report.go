package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/clients"
)

// An outcome is the prefix of the settings of one of the two topics that responses are written to.
type outcome string

const (
	delivered outcome = "reporter.result.topic."
	refused   outcome = "reporter.error.topic."
)

func (o outcome) settings(what string) connect.Settings {
	return connect.Settings{
		{Name: string(o) + "name", Doc: "A topic in the worker's cluster for the response to each record that the server " + what + "."},
		{Name: string(o) + "partitions", Type: connect.SettingInt, Default: "1", Check: connect.AtLeast(1), Doc: "Its partitions, if it has to be created."},
		{Name: string(o) + "replication.factor", Type: connect.SettingInt, Check: connect.AtLeast(-1),
			Doc: "Its replication factor then. By default 3, or the number of brokers if that is less."},
		{Name: string(o) + "value.format", OneOf: []string{"json", "string"}, Default: "json", Doc: "Whether the response's body is written as a JSON string, or as it is."},
	}
}

func (o outcome) topic(cfg connect.Config) string { return cfg[string(o)+"name"] }

func (o outcome) check(cfg connect.Config) error {
	topic, pattern := o.topic(cfg), cfg["topics.regex"]
	matches, _ := regexp.MatchString("^(?:"+pattern+")$", topic) // the worker checks the pattern
	switch {
	case topic == "":
	case slices.Contains(cfg.List("topics"), topic) || pattern != "" && matches:
		return httpsink.Invalid(string(o)+"name", "the connector would send the responses to the server again; choose a topic that it does not read")
	case slices.Contains(cfg.List(clients.WorkerTopics), topic):
		return httpsink.Invalid(string(o)+"name", "the worker keeps its own state in this topic; choose another")
	}
	return nil
}

// A reporter writes the server's responses to topics. It has no client if the config names none.
type reporter struct {
	cfg    connect.Config
	client *kgo.Client
	ready  bool // the topics exist
}

func newReporter(c *connect.Connector) (_ *reporter, err error) {
	r := &reporter{cfg: c.Config}
	if r.ready = delivered.topic(r.cfg) == "" && refused.topic(r.cfg) == ""; !r.ready {
		r.client, err = kgo.NewClient(append(slices.Clip(c.ClientOptions), kgo.ProducerLinger(0))...)
	}
	return r, err
}

// prepare creates the topics. It comes before the first request, whose response could otherwise be lost.
func (r *reporter) prepare(ctx context.Context) error {
	for _, o := range []outcome{delivered, refused} {
		topic := o.topic(r.cfg)
		if r.ready || topic == "" {
			continue
		}
		_, err := kclient.EnsureTopic(ctx, r.client, topic, &kclient.NewTopic{
			Partitions:        int32(r.cfg.Int(string(o) + "partitions")),
			ReplicationFactor: int16(r.cfg.Int(string(o) + "replication.factor")),
		})
		if err == nil {
			continue
		}
		err = fmt.Errorf("topic %q of %sname: %w", topic, o, err)
		if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable {
			return err
		}
		return connect.Retriable(err)
	}
	r.ready = true
	return nil
}

// report writes a response once for each of the request's items. Its error is not retriable: the task
// restarts and repeats the request, so that no record is committed without its report.
func (r *reporter) report(ctx context.Context, o outcome, resp *httpsink.Response, records []connect.Record, items []item) error {
	topic := o.topic(r.cfg)
	if topic == "" {
		return nil
	}
	value := append([]byte{}, resp.Body...) // an empty body is no tombstone
	if r.cfg[string(o)+"value.format"] == "json" {
		value, _ = json.Marshal(string(value)) // a string always has JSON
	}
	reports := make([]*kgo.Record, len(items))
	for i, it := range items {
		reports[i] = &kgo.Record{Topic: topic, Value: value, Headers: reportHeaders(&records[it.record], resp)}
	}
	if err := r.client.ProduceSync(ctx, reports...).FirstErr(); err != nil {
		return fmt.Errorf("writing a response to topic %q: %w", topic, err)
	}
	return nil
}

func reportHeaders(r *connect.Record, resp *httpsink.Response) []kgo.RecordHeader {
	number := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
	headers := []kgo.RecordHeader{
		{Key: "input_record_topic", Value: []byte(r.Origin.Topic)},
		{Key: "input_record_partition", Value: number(int64(r.Origin.Partition))},
		{Key: "input_record_offset", Value: number(r.Origin.Offset)},
		{Key: "status_code", Value: number(int64(resp.Status))},
	}
	if !r.Timestamp.IsZero() {
		headers = append(headers, kgo.RecordHeader{Key: "input_record_timestamp", Value: number(r.Timestamp.UnixMilli())})
	}
	return headers
}

func (r *reporter) close() {
	if r.client != nil {
		r.client.Close()
	}
}
