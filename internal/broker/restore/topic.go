package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// commitAttempts bounds how often a change of the backup is tried. Every restore point competes with it.
	commitAttempts = 10
	// abandonTimeout bounds the cleanup after a failure, which a broker that stops waits for.
	abandonTimeout = 10 * time.Second
)

// RestoreTopic creates a topic with a new id from the newest restore point, up to cmd.At, that has the records
// of cmd.Topic.
func (n *Node) RestoreTopic(ctx context.Context, cmd backupapi.Command) (backupapi.Restore, error) {
	if err := cmp.Or(n.CheckOwner(ctx), n.CatchUp(ctx)); err != nil {
		return backupapi.Restore{}, err
	}
	img := n.Image()
	name := cmp.Or(cmd.As, cmd.Topic)
	if err := checkNames(img, cmd.Topic, name); err != nil {
		return backupapi.Restore{}, err
	}
	r, points, err := n.readTopic(ctx, img, cmd)
	if err != nil {
		return backupapi.Restore{}, err
	}
	t := r.topics[0]
	namesakes := earlierNamesakes(img, t, points, r.point.Number)
	if _, lives := img.TopicByID(t.ID); lives && cmd.At.IsZero() && len(namesakes) > 0 {
		return backupapi.Restore{}, fmt.Errorf("topic %s was deleted and created again; restore the deleted one with --at %s, or the present one with --at %s: %w",
			t.Name, timeText(namesakes[len(namesakes)-1]), timeText(r.point.TimeMs), kerr.InvalidRequest)
	}
	settings := rules{cfg: n.Config(), defaults: img.ClusterDefaults(), download: cmd.Download}
	as := t.newDestination(name, ids.NewUUID())
	suspended := settings.suspendCleanup(t, as, time.Now())
	if err := settings.configure(t, as); err != nil {
		return backupapi.Restore{}, fmt.Errorf("%w: %w", err, kerr.InvalidConfig)
	}
	report := r.report()
	report.Notes = slices.Concat(report.Notes, suspended)
	for _, ms := range namesakes {
		report.Notes = append(report.Notes, fmt.Sprintf("The backup also has an earlier topic of that name; --at %s selects it.", timeText(ms)))
	}
	if cmd.DryRun {
		return report, nil
	}
	if err := n.createTopic(ctx, r); err != nil {
		return backupapi.Restore{}, err
	}
	n.Logger.Info("restored a topic", "topic", name, "topic_id", t.as.id.String(), "source", t.Name, "point", r.point.Number, "time", timeText(r.point.TimeMs))
	return report, nil
}

func checkNames(img *metadata.Image, source, name string) error {
	if isCoordinatorTopic(source) || isCoordinatorTopic(name) {
		return fmt.Errorf("the internal topics of the coordinators are restored only with the whole cluster, by moldau restore: %w", kerr.InvalidTopicException)
	}
	if refusal := controller.CheckTopicName(name); refusal != nil {
		return refusal
	}
	if _, exists := img.Topic(name); exists {
		return fmt.Errorf("topic %s exists; restore under another name with --as, or delete it first: %w", name, kerr.TopicAlreadyExists)
	}
	if other, collides := img.CollidingTopic(name); collides {
		return fmt.Errorf("the name %s collides with topic %s; restore under another name with --as: %w", name, other, kerr.InvalidTopicException)
	}
	return nil
}

// readTopic returns a prepared reading of the one topic, and the points up to cmd.At.
func (n *Node) readTopic(ctx context.Context, img *metadata.Image, cmd backupapi.Command) (*reading, []bucket.PointID, error) {
	points, err := n.Bucket.Points(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("listing the restore points: %w", err)
	}
	backup := img.Backup()
	points = slices.DeleteFunc(points, func(id bucket.PointID) bool {
		return id.Number < backup.Oldest.Number || id.Number > backup.Latest.Number
	})
	if len(points) == 0 {
		return nil, nil, fmt.Errorf("%w; moldau backup status says why", ErrNoPoint)
	}
	if points, err = pointsUpTo(points, cmd.At); err != nil {
		return nil, nil, err
	}
	point, err := n.findTopic(ctx, img, cmd.Topic, points)
	if err != nil {
		return nil, nil, err
	}
	withSecrets := point.KeyID != "" && point.KeyID == n.Bucket.Key().ID()
	isPurged := func(ids.TopicID) bool { return false } // findTopic has ruled that out
	r := newReading(n.Bucket, point, isPurged, withSecrets, func(name string) bool { return name == cmd.Topic })
	if r.topics[0].Omitted != "" {
		_, err := readSecrets(point, n.Bucket.Key())
		return nil, nil, cmp.Or(err, bucket.ErrNoKey)
	}
	return r, points, withEarlierPoint(r.prepare(ctx, nil), points, point.PointID)
}

// findTopic returns the last of the points that has the records of a topic. It reads only those that the
// metadata does not rule out.
func (n *Node) findTopic(ctx context.Context, img *metadata.Image, name string, points []bucket.PointID) (*bucket.Point, error) {
	var candidates []metadata.BackupTopic
	for t := range img.BackupTopics() {
		if t.Name == name && !t.Purge {
			candidates = append(candidates, t)
		}
	}
	for _, id := range slices.Backward(points) {
		if !slices.ContainsFunc(candidates, func(t metadata.BackupTopic) bool { return t.Last == 0 || t.Last >= id.Number }) {
			continue
		}
		point, known, err := readPoint(ctx, n.Bucket, id)
		if err != nil {
			return nil, withEarlierPoint(err, points, id)
		}
		for _, t := range point.Topics {
			if t.Omitted == "" && slices.ContainsFunc(candidates, func(c metadata.BackupTopic) bool { return c.ID == t.ID }) {
				return point, nil
			}
		}
		// No earlier point has a topic that this one had not heard of.
		candidates = slices.DeleteFunc(candidates, func(t metadata.BackupTopic) bool {
			_, earlier := known.BackupTopic(t.ID)
			return !earlier
		})
	}
	return nil, fmt.Errorf("no restore point up to %s has the records of topic %s; moldau backup status lists the deleted topics that the backup has, "+
		"and those that it leaves out: %w", timeText(points[len(points)-1].TimeMs), name, kerr.UnknownTopicOrPartition)
}

// earlierNamesakes returns the sorted times of the last points of the topics that had the same name before the
// selected point. A client may have created the selected one just after the deletion that is to be undone.
func earlierNamesakes(img *metadata.Image, selected *topic, points []bucket.PointID, number int64) (timesMs []int64) {
	for t := range img.BackupTopics() {
		if t.Name != selected.Name || t.ID == selected.ID || t.Purge {
			continue
		}
		for _, id := range slices.Backward(points) {
			if id.Number <= t.Last && id.Number < number {
				if t.Last <= number {
					timesMs = append(timesMs, id.TimeMs)
				}
				break
			}
		}
	}
	slices.Sort(timesMs)
	return timesMs
}

// createTopic holds the point, writes the logs, and has the controller create the topic.
func (n *Node) createTopic(ctx context.Context, r *reading) error {
	t := r.topics[0]
	hold := metadata.BackupHold{Topic: t.as.id, Source: t.ID, From: r.point.Number, Until: metadata.HoldOpen}
	if err := n.changeBackup(ctx, func(img *metadata.Image) (*change, error) { return addHold(img, hold, r.point.PointID) }); err != nil {
		return err
	}
	img := n.Image()
	highest := r.highestEpoch()
	for other := range img.Topics() {
		for _, p := range other.Partitions {
			highest = max(highest, p.LeaderEpoch)
		}
	}
	w := writer{target: n.Bucket, generation: 1, nextPoint: img.Backup().Latest.Number + 1, epoch: controller.EpochBeyond(highest)}
	topics, err := w.write(ctx, r, nil)
	if err != nil {
		return errors.Join(err, n.abandon(ctx, hold))
	}
	if err := n.create(ctx, topics[0]); errors.Is(err, controller.ErrRemoteRejected) {
		return errors.Join(err, n.abandon(ctx, hold))
	} else if err != nil {
		return fmt.Errorf("%w; check whether the topic exists before you try again", err)
	}
	err = n.changeBackup(ctx, func(img *metadata.Image) (*change, error) { return addTopic(img, t) })
	if err != nil {
		return fmt.Errorf("topic %s was created, but: %w", t.as.name, err)
	}
	return nil
}

// abandon removes the objects and the hold of a topic that will not be created.
func (n *Node) abandon(ctx context.Context, hold metadata.BackupHold) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	return errors.Join(deleteTopic(ctx, n.Bucket, hold.Topic), n.changeBackup(ctx, func(img *metadata.Image) (*change, error) {
		next := img.Backup()
		next.Holds = slices.DeleteFunc(slices.Clone(next.Holds), func(h metadata.BackupHold) bool { return h.Topic == hold.Topic })
		return &change{backup: next}, nil
	}))
}

// A change is the next state of the backup.
type change struct {
	backup metadata.Backup
	topics []metadata.BackupTopicRecord
}

// changeBackup commits what decide makes of the current metadata, unless that is nil.
func (n *Node) changeBackup(ctx context.Context, decide func(*metadata.Image) (*change, error)) (err error) {
	for range commitAttempts {
		if err := n.CatchUp(ctx); err != nil {
			return err
		}
		next, refusal := decide(n.Image())
		if next == nil {
			return refusal
		}
		if _, err = n.Controller.CommitBackup(ctx, next.backup, next.topics...); err == nil {
			return n.CatchUp(ctx)
		}
	}
	return err
}

func addHold(img *metadata.Image, hold metadata.BackupHold, point bucket.PointID) (*change, error) {
	next := img.Backup()
	if source, known := img.BackupTopic(hold.Source); !known || source.Purge || hold.From < next.Oldest.Number {
		return nil, fmt.Errorf("%s has just expired, or the topic has been purged from it: %w", pointName(point), ErrNoPoint)
	}
	if slices.Contains(next.Holds, hold) {
		return nil, nil
	}
	next.Holds = append(slices.Clip(next.Holds), hold)
	return &change{backup: next}, nil
}

// addTopic lists a topic that has been created if it has objects that only the backup deletes.
func addTopic(img *metadata.Image, t *topic) (*change, error) {
	if source, known := img.BackupTopic(t.ID); !known || source.Purge {
		return nil, fmt.Errorf("topic %s has been purged from the backup meanwhile, so the records cannot be read; delete the new topic", t.Name)
	}
	if _, known := img.BackupTopic(t.as.id); known || !t.as.encrypted {
		return nil, nil
	}
	return &change{backup: img.Backup(), topics: []metadata.BackupTopicRecord{{Topic: metadata.BackupTopic{ID: t.as.id, Name: t.as.name}}}}, nil
}
