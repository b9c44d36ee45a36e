package slips

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/aside"
)

// setAside is a replica that a broker lists as set aside, with the records that its files have.
type setAside struct {
	admin.AsideReplica
	records copies
}

func (r setAside) has(e *entry) bool { return r.records[e.value] != nowhere }

func (o *operator) listAside(ctx context.Context, cl *kgo.Client) ([]setAside, error) {
	cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, o.at(brokers[0]))
	if err != nil {
		return nil, err
	}
	listed, err := admin.ListAside(ctx, cl, cluster.Brokers)
	var all []setAside
	for _, r := range listed {
		found := make(copies)
		disk, _ := o.Disk(r.Broker)
		err = errors.Join(err, found.addDisk(disk, filepath.Join(r.Dir, r.Name)))
		all = append(all, setAside{AsideReplica: r, records: found})
	}
	return all, err
}

// checkReported requires each record that is not served to be in a set-aside replica, and cluster
// health to fail.
func (o *operator) checkReported(ctx context.Context) error {
	cl := o.client()
	defer cl.Close()
	all, err := o.listAside(ctx, cl)
	if err != nil {
		return err
	}
	for _, e := range o.unserved {
		if !slices.ContainsFunc(all, func(r setAside) bool { return r.has(e) }) {
			return fmt.Errorf("%v is neither served nor listed as set aside", e)
		}
	}
	h, err := admin.CheckHealth(ctx, cl, o.at(brokers[0]), admin.DefaultHealthOptions(requestTimeout))
	if err == nil && h.Healthy {
		return fmt.Errorf("%v is not served, but the cluster is healthy", o.unserved[0])
	}
	return err
}

// clearAside restores one replica that has records which are not served, if there is one. Then it
// discards all that are set aside, so that each slip has to be reported anew.
func (o *operator) clearAside(ctx context.Context) error {
	cl := o.client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*patience)
	defer cancel()
	if len(o.unserved) > 0 {
		if err := o.restoreAside(ctx, cl, pick(o.rng, o.unserved)); err != nil {
			return err
		}
	}
	all, err := o.listAside(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range all {
		o.Logf("operator: discards %s of broker %d", r.Name, r.Broker)
		if _, err := admin.AlterAside(ctx, cl, r.AsideReplica, aside.Discard); err != nil {
			return fmt.Errorf("discarding %s: %w", r.Name, err)
		}
	}
	o.ledger.limit(owesNothing, func(e *entry) bool { return slices.Contains(o.unserved, e) })
	return nil
}

// restoreAside brings back a replica that has the wanted record, and requires its records to be served.
func (o *operator) restoreAside(ctx context.Context, cl *kgo.Client, wanted *entry) error {
	all, err := o.listAside(ctx, cl)
	i := slices.IndexFunc(all, func(r setAside) bool { return r.has(wanted) })
	if err != nil || i < 0 {
		return errors.Join(fmt.Errorf("no set-aside replica has %v any more", wanted), err)
	}
	r := all[i]
	if o.topics.id(r.Topic) != r.TopicID {
		if err := o.deleteTopic(ctx, r.Topic); err != nil {
			return err
		}
	}
	o.Logf("operator: restores %s of broker %d", r.Name, r.Broker)
	o.ledger.replaced(wanted.partition)
	before := o.unserved
	_, err = admin.AlterAside(ctx, cl, r.AsideReplica, aside.Restore)
	if err := o.repairAndCheck(ctx, err); err != nil {
		return fmt.Errorf("%w; after restoring %s", err, r.Name)
	}
	if i := slices.IndexFunc(o.unserved, r.has); i >= 0 {
		return fmt.Errorf("lost write: %v is not served after restoring %s", o.unserved[i], r.Name)
	}
	o.outcome.Restored += len(slices.DeleteFunc(before, func(e *entry) bool { return !r.has(e) }))
	return nil
}
