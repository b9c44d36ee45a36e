package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// First asks all at once and returns the first answer that is no error, or all errors. The context of the others ends then.
func First[Of, Answer any](ctx context.Context, all []Of, ask func(context.Context, Of) (Answer, error)) (Answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		answer Answer
		err    error
	}
	results := make(chan result, len(all))
	for _, one := range all {
		go func() {
			answer, err := ask(ctx, one)
			results <- result{answer, err}
		}()
	}
	var errs []error
	for range all {
		r := <-results
		if r.err == nil {
			return r.answer, nil
		}
		errs = append(errs, r.err)
	}
	var none Answer
	return none, errors.Join(errs...)
}

// FetchTopics returns fresh metadata of topics, without creating any.
func FetchTopics(ctx context.Context, broker kmsg.Requestor, names []string) ([]kmsg.MetadataResponseTopic, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return resp.Topics, nil
}

// TopicError makes a sentence of an error of one topic; message is the broker's own, if any.
func TopicError(topic string, err error, message string) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return explainf(err, "topic %q does not exist; list topics with moldau topic ls, or create it with moldau topic create", topic)
	case message != "":
		return explainf(err, "topic %q: %s (%s)", topic, message, ErrorName(err))
	}
	return fmt.Errorf("topic %q: %w", topic, err)
}

// ErrorName is Kafka's name of an error, which people find on the web.
func ErrorName(err error) string {
	var k *kerr.Error
	if errors.As(err, &k) {
		return k.Message
	}
	return err.Error()
}

// HalfTime leaves half of the time for when what is asked does not answer.
func HalfTime(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(end)/2)
	}
	return context.WithCancel(ctx)
}

// ResponseError is the error of an answer, with what the broker says about it.
func ResponseError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return explainf(err, "%s (%s)", *message, ErrorName(err))
	}
	return err
}

// TopicName returns the name of a topic, or "" if the response has only its id.
func TopicName(t kmsg.MetadataResponseTopic) string {
	if t.Topic == nil {
		return ""
	}
	return *t.Topic
}

// UUIDText formats a topic or directory id as Kafka does, or returns "" for the zero id.
func UUIDText(id [16]byte) string {
	if u := ids.UUID(id); !u.IsZero() {
		return u.String()
	}
	return ""
}
