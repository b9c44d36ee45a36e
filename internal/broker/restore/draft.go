package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// lostGenerations is how far a restore in place continues beyond the generations that it knows of. The old
// cluster's metadata may have had later ones, and its brokers may still write their commit objects.
const lostGenerations = 1_000_000

// A draft makes the plan of a cluster's restore.
type draft struct {
	*Cluster
	points  *catalog
	tenancy *tenancy
	point   *bucket.Point
	plain   *metadata.Image // of the point
	secrets *metadata.Image // nil if there are none, or if they are left out

	// These are set by read.
	reading  *reading
	isPurged func(ids.TopicID) bool
	// commits has the generation of the newest commit object of each partition in the source.
	commits map[bucket.Partition]int64
}

// newDraft selects the point, and checks the key.
func (c *Cluster) newDraft(ctx context.Context, points *catalog, t *tenancy) (*draft, error) {
	id, err := points.find(c.At)
	if err != nil {
		return nil, err
	}
	d := &draft{Cluster: c, points: points, tenancy: t}
	if d.point, err = points.load(ctx, id); err != nil {
		return nil, err
	}
	if d.plain, err = readMetadata(d.point.Metadata); err != nil {
		return nil, err
	}
	d.secrets, err = c.secrets(d.point, c.WithoutSecrets)
	return d, err
}

// read changes nothing.
func (d *draft) read(ctx context.Context) error {
	marked, err := d.Source.Purged(ctx)
	if err != nil {
		return fmt.Errorf("listing the purged topics: %w", err)
	}
	d.isPurged = func(id ids.TopicID) bool {
		t, _ := d.points.known.BackupTopic(id)
		return t.Purge || marked(id)
	}
	if d.commits, err = d.Source.LatestGenerations(ctx); err != nil {
		return fmt.Errorf("listing the tiered partitions: %w", err)
	}
	d.reading = newReading(d.Source, d.point, d.isPurged, d.secrets != nil, func(name string) bool { return name != config.TransactionsTopic })
	if err := d.exclude(); err != nil {
		return err
	}
	for _, t := range d.reading.topics {
		if err := d.takeUploads(ctx, t); err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
	}
	if err := d.reading.prepare(ctx, d.Progress); err != nil {
		return err
	}
	if err := d.reading.rewriteGroups(ctx, time.Now()); err != nil {
		return err
	}
	defaults := d.plain.Config(metadata.ConfigResource{Type: metadata.ResourceBroker})
	r := rules{cfg: d.Config.With(config.Dynamic{ClusterDefault: defaults}), defaults: defaults, download: d.Download}
	for _, t := range d.reading.topics {
		id := t.ID
		if t.startsOver() {
			id = ids.NewUUID() // whatever has the old one is erased, or expires
		}
		if err := r.configure(t, t.newDestination(t.Name, id)); err != nil {
			return err
		}
	}
	return nil
}

func (d *draft) exclude() error {
	for _, name := range d.Exclude {
		t := d.reading.topic(name)
		if t == nil {
			return fmt.Errorf("--exclude %s: %s has no such topic to restore; check the name", name, pointName(d.point.PointID))
		}
		if t.Omitted != purged {
			t.omit(excluded)
		}
	}
	return nil
}

// takeUploads gives an omitted topic what tiered storage has of it, in all the partitions that it had in
// the end. Those objects are its only copy, and an empty log would have them deleted.
func (d *draft) takeUploads(ctx context.Context, t *topic) error {
	if _, deleted := d.points.known.DeletedRemoteTopic(t.ID); deleted || t.Omitted == "" || t.startsOver() {
		return nil
	}
	var committed []*part
	for _, key := range d.committedPartitions(t.ID) {
		for int(key.Number) >= len(t.parts) {
			t.addPart(d.Source, bucket.PointPartition{})
		}
		committed = append(committed, t.parts[key.Number])
	}
	err := inParallel(ctx, semaphore.NewWeighted(requestsMax), committed, func(ctx context.Context, p *part) error {
		c, err := d.Source.LatestCommit(ctx, p.key)
		if err != nil || c.Detached || c.Manifest.IsZero() {
			return err
		}
		m, err := d.Source.Manifest(ctx, p.key, c.Manifest)
		if err == nil && c.Start < m.End {
			p.PointPartition = bucket.PointPartition{Start: max(c.Start, m.Start), End: m.End, LeaderEpoch: p.LeaderEpoch, Manifest: m.ID}
		}
		return err
	})
	t.uploaded = slices.ContainsFunc(t.parts, func(p *part) bool { return p.Start < p.End })
	if !t.uploaded {
		t.parts = t.parts[:len(t.Partitions)]
	}
	return err
}

// committedPartitions returns the partitions of a topic that have a commit object in the source.
func (d *draft) committedPartitions(id ids.TopicID) (keys []bucket.Partition) {
	for key := range d.commits {
		if key.Topic == id {
			keys = append(keys, key)
		}
	}
	return keys
}

// highestKnown returns the highest values that the old cluster, or an earlier restore of it, is known to have used.
func (d *draft) highestKnown() bucket.PlanStart {
	known := bucket.PlanStart{
		LeaderEpoch:    d.reading.highestEpoch(),
		NextProducerID: max(d.plain.NextProducerID(), d.points.known.NextProducerID()),
	}
	for _, t := range slices.Concat(d.point.Topics, d.points.newest.Topics) {
		for _, p := range t.Partitions {
			known.LeaderEpoch = max(known.LeaderEpoch, p.LeaderEpoch)
			known.Generation = max(known.Generation, p.Generation)
		}
	}
	for generation := range maps.Values(d.commits) {
		known.Generation = max(known.Generation, generation)
	}
	for _, start := range d.tenancy.starts {
		known.LeaderEpoch = max(known.LeaderEpoch, start.LeaderEpoch)
		known.NextProducerID = max(known.NextProducerID, start.NextProducerID)
		known.Generation = max(known.Generation, start.Generation)
	}
	return known
}

// write claims the target, and writes the logs and the plan.
func (d *draft) write(ctx context.Context) (*plan, error) {
	known := d.highestKnown()
	w := writer{target: d.Target, sourceURL: d.From, generation: 1, nextPoint: 1, epoch: controller.EpochBeyond(known.LeaderEpoch), keepProducers: true}
	if d.inPlace() {
		w.sourceURL = ""
		w.generation = known.Generation + lostGenerations
		w.nextPoint = d.points.last().Number + 1
		if err := d.checkNoNewPoint(ctx, d.points); err != nil {
			return nil, err
		}
	}
	claim, err := d.claim(ctx, d.tenancy)
	if err == nil && d.tenancy.plan != nil {
		err = d.discard(ctx, d.tenancy)
	}
	if err != nil {
		return nil, fmt.Errorf("claiming the bucket: %w", err)
	}
	p := &plan{
		ClusterID:      claim.ClusterID,
		OwnerEpoch:     claim.Epoch,
		From:           d.From,
		Point:          d.point.PointID,
		Brokers:        d.brokers(),
		Download:       d.Download,
		WithoutSecrets: d.WithoutSecrets,
		Exclude:        d.excluded(),
		Report:         d.report(),
	}
	producerIDs := controller.ProducerIDsBeyond(known.NextProducerID)
	p.Start = bucket.PlanStart{LeaderEpoch: w.epoch + 1, NextProducerID: producerIDs.NextProducerID, Generation: w.generation}
	p.Entries = d.entries(claim, producerIDs)
	if p.Topics, err = w.write(ctx, d.reading, d.Progress); err == nil {
		err = d.dropAddedPartitions(ctx)
	}
	if err == nil {
		p, err = d.putPlan(ctx, claim, p, d.points)
	}
	if err != nil {
		return nil, fmt.Errorf("the restore is incomplete, and running the command again resumes it: %w", err)
	}
	return p, nil
}

// dropAddedPartitions deletes the commit objects of the partitions that were added to a restored topic after
// the point. A partition of that number that is added again would take them for a rival's.
func (d *draft) dropAddedPartitions(ctx context.Context) error {
	if !d.inPlace() {
		return nil
	}
	restored := d.restoredByID()
	var added []bucket.Partition
	for key := range d.commits {
		if t := restored[key.Topic]; t != nil && int(key.Number) >= len(t.parts) {
			added = append(added, key)
		}
	}
	return inParallel(ctx, semaphore.NewWeighted(requestsMax), added, d.Target.DeleteCommits)
}

// restoredByID returns the topics by the ids that they have in the new cluster.
func (d *draft) restoredByID() map[ids.TopicID]*topic {
	restored := map[ids.TopicID]*topic{}
	for _, t := range d.reading.topics {
		restored[t.as.id] = t
	}
	return restored
}
