//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/schemas/load"
)

const (
	schemas         = 10_000
	readyTarget     = time.Second
	memoryTargetMiB = 100
)

// largeSchema returns the nth schema, of about 1 kB. A subject has five versions.
func largeSchema(n int) (subject string, version int, text string) {
	fields := make([]string, 15+n%5)
	for i := range fields {
		fields[i] = fmt.Sprintf(`{"name":"field_%d","type":["null","string"],"default":null}`, i)
	}
	return fmt.Sprintf("topic%d-value", n/5), n%5 + 1, fmt.Sprintf(`{"type":"record","name":"Record%d","fields":[%s]}`, n/5, strings.Join(fields, ","))
}

func measureStarts(ctx context.Context) error {
	return errors.Join(measureStart(ctx, "mirrored", mirror), measureStart(ctx, "registered", register))
}

// mirror writes the schemas as Confluent's registry would have.
func mirror(ctx context.Context, topic string, _ *nodes.Node, _ string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(*brokers, ",")...), kgo.DefaultProduceTopic(topic))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, -1, map[string]*string{"cleanup.policy": new("compact")}, topic); err != nil {
		return err
	}
	var records []*kgo.Record
	for n := range schemas {
		subject, version, text := largeSchema(n)
		records = append(records, kgo.KeyStringRecord(
			fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version),
			fmt.Sprintf(`{"subject":%q,"version":%d,"id":%d,"schema":%q,"deleted":false}`, subject, version, n+1, text)))
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// register sends the schemas through the API, one at a time, and then kills the instance.
func register(ctx context.Context, _ string, instance *nodes.Node, url string) error {
	if err := instance.Start(); err != nil {
		return err
	}
	defer instance.Kill()
	if err := load.AwaitReady(ctx, url); err != nil {
		return err
	}
	client, began := load.NewClient(url), time.Now()
	for n := range schemas {
		subject, _, text := largeSchema(n)
		if _, err := client.RegisterSchema(ctx, subject, sr.Schema{Schema: text}, -1, -1); err != nil {
			return err
		}
	}
	peak, err := peakMiB(instance)
	fmt.Printf("registering: %.0f schemas/s, peak %d MiB\n", schemas/time.Since(began).Seconds(), peak)
	return err
}

func measureStart(ctx context.Context, topic string, fill func(context.Context, string, *nodes.Node, string) error) error {
	instance, url := newInstance(0, "--topic", topic, "--group", topic)
	if err := fill(ctx, topic, instance, url); err != nil {
		return err
	}
	began := time.Now()
	if err := instance.Start(); err != nil {
		return err
	}
	defer instance.Kill()
	if err := load.AwaitReady(ctx, url); err != nil {
		return err
	}
	ready := time.Since(began)
	id, err := load.NewClient(url).RegisterSchema(ctx, "new", load.SchemaNamed("new"), -1, -1)
	if err != nil || id != schemas+1 {
		return fmt.Errorf("%s: the next id is %d, not %d: %v", topic, id, schemas+1, err)
	}
	written := time.Since(began)
	peak, err := peakMiB(instance)
	fmt.Printf("%s: ready after %v, first write after %v, peak %d MiB\n", topic, ready.Round(time.Millisecond), written.Round(time.Millisecond), peak)
	if ready > readyTarget || peak > memoryTargetMiB {
		fmt.Printf("%s: missed the targets of %v and %d MiB\n", topic, readyTarget, memoryTargetMiB)
	}
	return err
}

func peakMiB(n *nodes.Node) (int, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Pid()))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	_, err = fmt.Sscan(rest, &kib)
	return kib >> 10, err
}
