//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams"
)

// application names the Streams application and its user.
const application = "books"

// A balance is the state of an account. Legs and Last reveal a leg that was skipped or repeated.
type balance struct {
	Amount int64
	Legs   int
	Last   transferID
}

func (b balance) after(_ string, l leg) balance {
	return balance{Amount: b.Amount + l.Amount, Legs: b.Legs + 1, Last: l.Transfer}
}

// keepBooks is the topology. Its repartition topic adds a log from which the application deletes records.
func keepBooks(b *streams.Builder) {
	streams.Register(b, streams.JSON[balance]())
	legs := streams.From(b, streams.NewTopic(legsTopic, streams.String, streams.JSON[leg]()))
	balances := streams.Aggregate(legs.Repartition("accounts", 4), "totals", balance.after)
	balances.Stream().To(streams.NewTopic(balancesTopic, streams.String, streams.JSON[balance]()))
}

func (t *site) stateDir() string { return filepath.Join(t.home, "state") }

func (t *site) runApplication(ctx context.Context, stateDir string) error {
	log, err := os.Create(filepath.Join(t.home, "application.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	app, err := streams.New(application, keepBooks, streams.ExactlyOnce(), streams.StateDir(stateDir),
		streams.Brokers(t.Address(1)), streams.ClientOptions(t.clientOptions(application)...),
		streams.Logger(slog.New(slog.NewTextHandler(log, nil))))
	if err != nil {
		return err
	}
	return app.Run(ctx)
}

// applicationOffsets returns none if the application has not committed yet.
func (t *site) applicationOffsets(ctx context.Context) (offsets kadm.OffsetResponses, err error) {
	err = await(ctx, "the application's offsets are fetched", func(ctx context.Context) error {
		offsets, err = t.admin.FetchOffsets(ctx, application)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return errors.Join(err, offsets.Error())
	})
	return offsets, err
}

// checkPositions checks that the application's offsets are neither behind the mark nor beyond the data.
func (d *drill) checkPositions(ctx context.Context) error {
	restored, err := d.applicationOffsets(ctx)
	if err != nil {
		return err
	}
	for _, want := range d.mark.offsets.Sorted() {
		if got, _ := restored.Lookup(want.Topic, want.Partition); got.At < want.At {
			return fmt.Errorf("the application is at %d in %s-%d, and had committed %d before point %d", got.At, want.Topic, want.Partition, want.At, d.mark.point)
		}
	}
	for index, got := range restored[legsTopic] {
		if end := d.ends[partition{topic: legsTopic, index: index}]; got.At > end {
			return fmt.Errorf("the application is at %d in %s-%d, which ends at %d", got.At, legsTopic, index, end)
		}
	}
	return nil
}

// checkApplication adds a leg to every account, so that all of the state is used, and runs the application
// until it has counted them.
func (d *drill) checkApplication(ctx context.Context) error {
	added, err := d.touchAccounts(ctx)
	if err != nil {
		return fmt.Errorf("a transaction: %w", err)
	}
	due := map[string][]balance{}
	last := map[string]balance{}
	for _, r := range append(d.committed.of(legsTopic), added...) {
		l, err := decodeLeg(r)
		if err != nil {
			return err
		}
		key := string(r.Key)
		last[key] = last[key].after(key, l)
		due[key] = append(due[key], last[key])
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- d.runApplication(running, d.state)
		stop()
	}()
	err = d.awaitBalances(running, due)
	stop()
	return errors.Join(<-ended, err)
}

// awaitBalances reads all of the application's output. due has the balances of each account after each of
// its legs. The output may leave some out, but must be in order and end with the last.
func (t *site) awaitBalances(ctx context.Context, due map[string][]balance) error {
	cl, err := t.reader(kgo.ReadCommitted(), balancesTopic)
	if err != nil {
		return err
	}
	defer cl.Close()
	last := map[string]balance{}
	var total int64
	for finished := 0; finished < len(due); {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d of %d balances are final: %w", finished, len(due), err)
		}
		for r := range fetches.RecordsAll() {
			if r.Attrs.IsControl() {
				continue
			}
			key := string(r.Key)
			var got balance
			if err := json.Unmarshal(r.Value, &got); err != nil {
				return fmt.Errorf("%v: %w", positionOf(r), err)
			}
			if got.Legs <= last[key].Legs || got.Legs > len(due[key]) || got != due[key][got.Legs-1] {
				return fmt.Errorf("%v has %+v for %s after %+v; its legs give %+v", positionOf(r), got, key, last[key], due[key])
			}
			last[key] = got
			if got.Legs == len(due[key]) {
				finished++
				total += got.Amount
			}
		}
	}
	if total != 0 {
		return fmt.Errorf("the balances add up to %d", total)
	}
	return nil
}
