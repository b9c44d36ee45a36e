//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/test/harness/nodes"
)

const (
	// A round is some load and a mark. The first has no load before its mark.
	rounds    = 6
	roundTime = 4 * time.Second
	// killRound has its mark while node 1, which has coordinated the backup until then, is down.
	killRound = 3

	retentionMs = "123456789"
)

// original is the cluster that is backed up, and what is known of it after its end.
type original struct {
	*site
	ledger   ledger
	witness  *witness
	topicIDs map[string]kadm.TopicID
	marks    []mark
	// witnessed is the last point of which the witness has seen everything.
	witnessed int64
}

func (s stage) newOriginal(ctx context.Context) (*original, error) {
	if err := s.command(ctx, nil, "secret", "new", "--out", s.keyFile()); err != nil {
		return nil, err
	}
	if err := os.WriteFile(s.passwordFile(), []byte(password(superUser)), 0o600); err != nil {
		return nil, err
	}
	// Restored clusters lack these settings, so their super user comes from the backup.
	firstUser := fmt.Sprintf("bootstrap.admin.user=%s\nbootstrap.admin.password.file=%s\n", superUser, s.passwordFile())
	t, err := s.newSite(ctx, "original", nodes.Count, filepath.Join(s.dir, "bucket"), firstUser)
	return &original{site: t, witness: newWitness(), topicIDs: map[string]kadm.TopicID{}}, err
}

// live runs the cluster under load until it has enough points. Then it kills the nodes, still under load,
// and deletes their disks.
func (o *original) live(ctx context.Context, points int) error {
	if err := o.setUp(ctx); err != nil {
		o.kill()
		return err
	}
	loading, stop := context.WithCancelCause(ctx)
	var load sync.WaitGroup
	for name, part := range o.load() {
		load.Go(func() {
			if err := part(loading); loading.Err() == nil {
				stop(fmt.Errorf("%s has ended: %v", name, err))
			}
		})
	}
	err := errors.Join(o.direct(loading, points), context.Cause(loading))
	o.kill()
	stop(nil)
	load.Wait()
	if err := errors.Join(err, o.Sound()); err != nil {
		return err
	}
	all := o.ledger.snapshot()
	say("killed all nodes after %d transfers, %d jobs and %d schemas", len(all.transfers), len(all.accepted), len(all.schemas))
	return o.Empty()
}

func (o *original) setUp(ctx context.Context) error {
	if err := o.launch(); err != nil {
		return err
	}
	if err := o.ready(ctx); err != nil {
		return err
	}
	for _, topic := range topics {
		configs := map[string]*string{"min.insync.replicas": new("2"), "retention.ms": new(retentionMs)}
		if topic == historyTopic {
			configs["remote.storage.enable"] = new("true")
			configs["segment.ms"] = new("2000")
			configs["local.retention.ms"] = new("1000")
		}
		created, err := o.admin.CreateTopic(ctx, partitions[topic], nodes.Count, configs, topic)
		if err != nil {
			return fmt.Errorf("creating %s: %w", topic, err)
		}
		o.topicIDs[topic] = created.ID
	}
	err := o.ask(ctx, nil, "queue", "config", queue, "share.auto.offset.reset=earliest", "share.delivery.count.limit=10", "share.retry.backoff=2s")
	return errors.Join(err, o.addLoadUsers(ctx), o.awaitHealth(ctx))
}

// load returns the parts of the load by name. Each runs until its context ends.
func (o *original) load() map[string]func(context.Context) error {
	parts := map[string]func(context.Context) error{
		"the application": func(ctx context.Context) error { return o.runApplication(ctx, o.stateDir()) },
		"the witness":     func(ctx context.Context) error { return o.witness.watch(ctx, o.site) },
		"the submitter":   o.submitJobs,
		"the worker":      o.work,
		"the event log":   o.writeEvents,
	}
	for teller := range tellerPauses {
		parts[fmt.Sprint("teller ", teller)] = func(ctx context.Context) error { return o.transfer(ctx, teller) }
	}
	return parts
}

func (o *original) direct(ctx context.Context, points int) error {
	for round := range rounds {
		if err := o.playRound(ctx, round); err != nil {
			return fmt.Errorf("round %d: %w", round, err)
		}
	}
	if err := await(ctx, "the tiered topic has left the disks", o.checkTiered); err != nil {
		return err
	}
	err := await(ctx, "there are enough points", func(ctx context.Context) error {
		all, err := o.points(ctx)
		if err != nil || len(all) < points {
			return errors.Join(err, fmt.Errorf("there are %d", len(all)))
		}
		o.witnessed = all[len(all)-1].Number
		return nil
	})
	if err != nil {
		return err
	}
	ends, err := listOffsets(ctx, o.admin.ListEndOffsets)
	if err != nil {
		return err
	}
	return await(ctx, "the witness has caught up", func(context.Context) error { return o.witness.reached(ends) })
}

func (o *original) playRound(ctx context.Context, round int) error {
	if round > 0 {
		if err := sleep(ctx, roundTime); err != nil {
			return err
		}
		if err := await(ctx, "the load has made progress", o.checkProgress); err != nil {
			return err
		}
	}
	if round != killRound {
		return o.takeMark(ctx, round)
	}
	say("killing node 1")
	o.Node(1).Kill()
	if err := o.takeMark(ctx, round); err != nil {
		return err
	}
	if err := o.Node(1).Start(); err != nil {
		return err
	}
	return o.awaitHealth(ctx)
}

// checkProgress checks that every part of the load has done something since the last mark.
func (o *original) checkProgress(ctx context.Context) error {
	last := o.marks[len(o.marks)-1]
	now := o.ledger.snapshot()
	offsets, err := o.applicationOffsets(ctx)
	switch {
	case err != nil:
		return err
	case len(now.transfers) == len(last.transfers):
		return errors.New("no transfer was committed")
	case len(now.accepted) == len(last.accepted):
		return errors.New("no job was accepted")
	case len(now.schemas) == len(last.schemas):
		return errors.New("no schema was registered")
	case sumOffsets(offsets) == sumOffsets(last.offsets):
		return errors.New("the application has not committed")
	}
	return nil
}

func sumOffsets(offsets kadm.OffsetResponses) (sum int64) {
	offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
	return sum
}

func (o *original) takeMark(ctx context.Context, round int) error {
	if err := o.addUser(ctx, auditor(round), "--operation read --topic "+legsTopic); err != nil {
		return err
	}
	offsets, err := o.applicationOffsets(ctx)
	if err != nil {
		return err
	}
	m := mark{promises: o.ledger.snapshot(), offsets: offsets, round: round}
	var point backupapi.Point
	if err := o.ask(ctx, &point, "backup", "now"); err != nil {
		return err
	}
	m.point = point.Number
	o.marks = append(o.marks, m)
	say("backup now: point %d, after %d acknowledged records", m.point, len(m.records))
	return nil
}

func (o *original) checkTiered(ctx context.Context) error {
	starts, err := o.admin.ListLocalLogStartOffsets(ctx, historyTopic)
	err = errors.Join(err, starts.Error())
	for index, start := range starts[historyTopic] {
		if start.Offset == 0 {
			err = errors.Join(err, fmt.Errorf("%s-%d is on the disk from its start", historyTopic, index))
		}
	}
	return err
}
