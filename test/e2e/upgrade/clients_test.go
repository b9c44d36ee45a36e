//go:build upgrade && linux

package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// processes are the programs of a round beside the brokers.
type processes struct {
	mu      sync.Mutex
	running []*nodes.Node
}

// startProcess starts a program that runs until the round ends.
func (r *round) startProcess(name string, command ...string) {
	p := &nodes.Node{Moldau: command[0], Args: command[1:], Log: r.path(name + ".log")}
	must(r.t, p.Start())
	r.processes.mu.Lock()
	defer r.processes.mu.Unlock()
	r.processes.running = append(r.processes.running, p)
}

func (ps *processes) end(t *testing.T, how shutdown) {
	for _, p := range ps.running {
		if how == kill9 {
			p.Kill()
		} else if err := p.Stop(); err != nil {
			t.Fatalf("%s: %v", p.Log, err)
		}
	}
	ps.running = nil
}

func (ps *processes) close(t *testing.T) {
	for _, p := range ps.running {
		p.Kill()
		logEndIfFailed(t, p)
	}
}

func lines(text string) []string { return strings.Fields(text) }

// request returns the body of a successful response. A body that is not nil is sent as JSON.
func request(ctx context.Context, method, url string, body any) ([]byte, error) {
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, url, &sent)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, text)
	}
	return text, err
}

// call repeats an idempotent request until the service is ready for it. result may be nil.
func (c *cluster) call(method, url string, body, result any) {
	c.t.Helper()
	c.await(method+" "+url, func(ctx context.Context) error {
		text, err := request(ctx, method, url, body)
		if err != nil || result == nil {
			return err
		}
		return json.Unmarshal(text, result)
	})
}

// readCommitted reads all partitions of a topic to their last stable offsets.
func (c *cluster) readCommitted(ctx context.Context, topic string) (records []*kgo.Record, _ error) {
	client, admin := c.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	ends, err := admin.ListCommittedOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return nil, err
	}
	all, err := readTo(ctx, client, ends[topic])
	for _, r := range all {
		if !r.Attrs.IsControl() {
			records = append(records, r)
		}
	}
	return records, err
}

// awaitValues waits until a topic's committed records have exactly these values, and returns them.
func (c *cluster) awaitValues(topic string, want []string) (records []*kgo.Record) {
	c.t.Helper()
	c.await("the topic has its records", func(ctx context.Context) (err error) {
		if records, err = c.readCommitted(ctx, topic); err != nil {
			return err
		}
		return same(topic, values(records), want)
	})
	return records
}

func values(records []*kgo.Record) (all []string) {
	for _, r := range records {
		all = append(all, string(r.Value))
	}
	return all
}

func (c *cluster) produceValues(topic string, values ...string) {
	c.t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	c.produce(records)
}

// awaitAdmin is await with a new admin client.
func (c *cluster) awaitAdmin(what string, done func(context.Context, *kadm.Client) error) {
	c.t.Helper()
	client, admin := c.client()
	defer client.Close()
	c.await(what, func(ctx context.Context) error { return done(ctx, admin) })
}

// awaitLatest waits until the last committed record of each key has the given value.
func (c *cluster) awaitLatest(topic string, want map[string]string) {
	c.t.Helper()
	c.await(topic+" has the latest value of each key", func(ctx context.Context) error {
		records, err := c.readCommitted(ctx, topic)
		got := map[string]string{}
		for _, r := range records {
			got[string(r.Key)] = string(r.Value)
		}
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	})
}

// commitOffset commits for the first partition of a topic, without joining the group.
func (c *cluster) commitOffset(group, topic string, offset int64) {
	c.t.Helper()
	c.awaitAdmin(group+" commits", func(ctx context.Context, admin *kadm.Client) error {
		return admin.CommitAllOffsets(ctx, group, kadm.OffsetsList{{Topic: topic, At: offset, LeaderEpoch: -1}}.Offsets())
	})
}

func (c *cluster) awaitCommit(group, topic string, least int64) {
	c.t.Helper()
	c.awaitAdmin(group+" has committed", func(ctx context.Context, admin *kadm.Client) error {
		offsets, err := admin.FetchOffsets(ctx, group)
		if o, _ := offsets.Lookup(topic, 0); err == nil && o.At < least {
			err = fmt.Errorf("its offset is %d, want %d", o.At, least)
		}
		return err
	})
}
