//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// A drill restores one point and checks it.
type drill struct {
	*site
	original  *original
	point     backupapi.Point
	mark      mark
	download  bool
	takesOver bool // the original's prefix
	oldState  bool // the application keeps the state directory that it had at the original's end

	state string
	// nowTiered has the topics that were not tiered, and that the restored cluster reads from the bucket.
	nowTiered []string
	// These describe the restored cluster before any check has written to it.
	ends      map[partition]int64
	committed logs
	transfers int
	undone    int
}

func (d *drill) run(ctx context.Context, size int) (err error) {
	began := time.Now()
	name := fmt.Sprint("point-", d.point.Number)
	bucket := filepath.Join(d.original.dir, name, "bucket")
	if d.takesOver {
		bucket = d.original.bucket
	}
	if d.site, err = d.original.newSite(ctx, name, size, bucket, ""); err != nil {
		return err
	}
	d.state = d.stateDir()
	if d.oldState {
		d.state = d.original.stateDir()
	}
	if err := d.restore(ctx); err != nil {
		return err
	}
	if err = d.start(ctx); err == nil {
		err = d.check(ctx)
	}
	d.kill()
	if err := errors.Join(err, d.Sound()); err != nil {
		return fmt.Errorf("%s: %w", d.describe(), err)
	}
	say("point %d, %s: %d transfers, %d cut through, %.1f s", d.point.Number, d.describe(), d.transfers, d.undone, time.Since(began).Seconds())
	return os.RemoveAll(d.home)
}

func (d *drill) describe() string {
	words := []string{fmt.Sprintf("cluster of %d", len(d.Nodes))}
	if d.mark.point == d.point.Number {
		words = append(words, "from backup now")
	}
	if d.download {
		words = append(words, "downloaded")
	}
	if len(d.nowTiered) > 0 {
		words = append(words, fmt.Sprint("tiered ", d.nowTiered))
	}
	if d.oldState {
		words = append(words, "old state")
	}
	if d.takesOver {
		words = append(words, "same prefix")
	}
	return strings.Join(words, ", ")
}

func (d *drill) restore(ctx context.Context) error {
	for _, n := range d.Nodes {
		args := []string{"restore", "--from", "file://" + d.original.bucket, "--config", propertiesFile(n)}
		if !d.takesOver {
			args = append(args, "--at", d.point.Time.Format(time.RFC3339Nano))
		}
		if d.download {
			args = append(args, "--download")
		}
		var result backupapi.Restore
		if err := d.command(ctx, &result, args...); err != nil {
			return err
		}
		if result.Point.Number != d.point.Number {
			return fmt.Errorf("moldau restore has selected point %d for node %d", result.Point.Number, n.ID)
		}
		d.nowTiered = nil
		for _, t := range result.Topics {
			if !t.Downloads && t.Name != historyTopic {
				d.nowTiered = append(d.nowTiered, t.Name)
			}
		}
	}
	return nil
}

// start also confirms the configs, so that retention and compaction run during the checks.
func (d *drill) start(ctx context.Context) error {
	if err := d.launch(); err != nil {
		return err
	}
	err := d.awaitLive(ctx, "the cleanup is reported as paused", func(ctx context.Context) error {
		described, err := d.admin.DescribeBrokerConfigs(ctx)
		for _, defaults := range described {
			if hasConfig(defaults, wire.RollbackConfig, "true") {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the cluster's configs are %+v", described))
	})
	if err != nil {
		return err
	}
	if err := d.ask(ctx, nil, "config", "unset", "cluster", wire.RollbackConfig); err != nil {
		return err
	}
	return d.ready(ctx)
}

func hasConfig(resource kadm.ResourceConfig, name, value string) bool {
	return slices.ContainsFunc(resource.Configs, func(c kadm.Config) bool { return c.Key == name && c.MaybeValue() == value })
}

func (d *drill) check(ctx context.Context) error {
	for _, c := range []struct {
		what  string
		check func(context.Context) error
	}{
		{what: "topics", check: d.checkTopics},
		{what: "records", check: d.checkRecords},
		{what: "positions", check: d.checkPositions},
		{what: "access", check: d.checkAccess},
		{what: "quota", check: d.checkQuota},
		{what: "schemas", check: d.checkSchemas},
		{what: "queue", check: d.checkQueue},
		{what: "application", check: d.checkApplication},
		{what: "its own backup", check: d.checkBackup},
	} {
		limited, cancel := context.WithTimeout(ctx, patience)
		err := c.check(limited)
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", c.what, err)
		}
	}
	return nil
}

func (d *drill) checkTopics(ctx context.Context) error {
	listed, err := d.admin.ListTopics(ctx, topics...)
	if err := errors.Join(err, listed.Error()); err != nil {
		return err
	}
	for _, name := range topics {
		t := listed[name]
		if t.ID != d.original.topicIDs[name] || len(t.Partitions) != int(partitions[name]) || t.Partitions.NumReplicas() != len(d.Nodes) {
			return fmt.Errorf("%s had the id %v and %d partitions, and is now %+v", name, d.original.topicIDs[name], partitions[name], t)
		}
	}
	described, err := d.admin.DescribeTopicConfigs(ctx, topics...)
	for _, t := range described {
		if !hasConfig(t, "retention.ms", retentionMs) {
			return errors.Join(t.Err, fmt.Errorf("%s has lost its retention.ms", t.Name))
		}
	}
	return err
}

func (d *drill) checkRecords(ctx context.Context) (err error) {
	if d.ends, err = listOffsets(ctx, d.admin.ListEndOffsets); err != nil {
		return err
	}
	stable, err := listOffsets(ctx, d.admin.ListCommittedOffsets)
	if err != nil {
		return err
	}
	if !maps.Equal(stable, d.ends) {
		return fmt.Errorf("a transaction is open: the logs end at %v, and are stable up to %v", d.ends, stable)
	}
	all, err := d.read(ctx, kgo.ReadUncommitted(), d.ends)
	if err != nil {
		return err
	}
	if err := d.original.witness.checkPrefix(all, d.point.Number > d.original.witnessed); err != nil {
		return err
	}
	if d.committed, err = d.read(ctx, kgo.ReadCommitted(), d.ends); err != nil {
		return err
	}
	acknowledged := d.original.ledger.snapshot().transfers
	d.undone = countUndone(all, d.committed, acknowledged)
	d.transfers, err = checkTransfers(d.committed, acknowledged)
	return errors.Join(err, d.mark.checkRecords(d.committed))
}

func (d *drill) checkBackup(ctx context.Context) error {
	if err := d.ask(ctx, nil, "backup", "now"); err != nil {
		return err
	}
	return d.ask(ctx, nil, "backup", "verify")
}
