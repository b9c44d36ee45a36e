package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Options says how to restore a cluster.
type Options struct {
	From string    // the URL of the backup
	At   time.Time // zero for the newest point
	// Brokers is how many brokers the new cluster waits for. The default is the number of its voters.
	Brokers int
	// Download keeps the topics that were not tiered so. They are served once they are downloaded.
	Download       bool
	WithoutSecrets bool
	// Exclude names topics that are restored without their records.
	Exclude []string
	// Replace drops a restore that was prepared with other options, and whose cluster has not started.
	Replace bool
	DryRun  bool

	// These may be nil. Confirm is called before anything is changed, unless DryRun is set. Progress counts
	// partitions, once while they are read and once while they are written. Notify explains a wait.
	Confirm  func(backupapi.Restore) error
	Progress func(done, total int)
	Notify   func(message string)
}

// A Cluster is the restore of a cluster, as it is run for one of its nodes.
type Cluster struct {
	Options
	Config *config.Broker
	FS     vfs.FS
	// Target is the new cluster's bucket. If that is the backup's too, Source is the same pointer.
	Source, Target *bucket.Bucket
}

func (c *Cluster) inPlace() bool { return c.Source == c.Target }

// Restore prepares the target bucket, unless an earlier run has, and the node's metadata directory. For a
// node that founds no cluster, it only checks the directories, and the result has no point.
func (c *Cluster) Restore(ctx context.Context) (backupapi.Restore, error) {
	if err := checkDirectories(c.FS, c.Config); err != nil {
		return backupapi.Restore{}, err
	}
	if !c.Config.Roles.Controller || c.Config.Join {
		return backupapi.Restore{Notes: []string{"This node needs no restore, since it gets its metadata from the controllers that found the cluster. " +
			"Run the command for each of those, and start this node with them."}}, nil
	}
	points, err := readCatalog(ctx, c.Source)
	if err != nil {
		return backupapi.Restore{}, fmt.Errorf("reading the backup at %s: %w", c.From, err)
	}
	t, err := c.readTenancy(ctx)
	if err == nil && !c.inPlace() {
		err = c.checkUnused(ctx, t)
	}
	if err != nil {
		return backupapi.Restore{}, err
	}
	if t.plan == nil {
		return c.makePlan(ctx, points, t)
	}
	switch conflict := c.conflict(t.plan, points); {
	case conflict == "":
		return c.reusePlan(ctx, points, t.plan)
	case c.Replace:
		return c.makePlan(ctx, points, t)
	default:
		return backupapi.Restore{}, c.errConflict(conflict)
	}
}

func (c *Cluster) reusePlan(ctx context.Context, points *catalog, p *plan) (backupapi.Restore, error) {
	if !slices.Contains(points.points, p.Point) {
		return backupapi.Restore{}, fmt.Errorf("a restore of %s has been prepared, but that point has expired; "+
			"give --replace, and then run the command again for the other controllers", pointName(p.Point))
	}
	point, err := points.load(ctx, p.Point)
	if err != nil {
		return backupapi.Restore{}, err
	}
	secrets, err := c.secrets(point, p.WithoutSecrets)
	if err != nil {
		return backupapi.Restore{}, err
	}
	report := p.Report
	report.Notes = append([]string{"An earlier run has prepared this restore in the bucket, so only this node's directory is written."}, report.Notes...)
	if proceed, err := c.confirm(report); !proceed {
		return report, err
	}
	return report, writeFounding(c.FS, c.Config.MetadataLogDir, p, secrets)
}

func (c *Cluster) makePlan(ctx context.Context, points *catalog, t *tenancy) (backupapi.Restore, error) {
	d, err := c.newDraft(ctx, points, t)
	if err != nil {
		return backupapi.Restore{}, err
	}
	if c.inPlace() && !c.DryRun {
		if err := c.awaitQuiet(ctx, t, points); err != nil {
			return backupapi.Restore{}, err
		}
	}
	if err := d.read(ctx); err != nil {
		if bucket.IsLost(err) {
			err = fmt.Errorf("%w; to go on without the records of a topic, give --exclude TOPIC", err)
		}
		return backupapi.Restore{}, withEarlierPoint(err, points.points, d.point.PointID)
	}
	report := d.report()
	if proceed, err := c.confirm(report); !proceed {
		return report, err
	}
	p, err := d.write(ctx)
	if err != nil {
		return report, err
	}
	return report, writeFounding(c.FS, c.Config.MetadataLogDir, p, d.secrets)
}

func (c *Cluster) confirm(report backupapi.Restore) (proceed bool, err error) {
	if c.Confirm != nil && !c.DryRun {
		err = c.Confirm(report)
	}
	return err == nil && !c.DryRun, err
}

// secrets returns nil if the point has none, or if they are left out.
func (c *Cluster) secrets(point *bucket.Point, leftOut bool) (*metadata.Image, error) {
	if point.KeyID == "" || leftOut {
		return nil, nil
	}
	img, err := readSecrets(point, c.Config.Backup.Key)
	if err != nil {
		return nil, fmt.Errorf("%w; if the key is lost, --without-secrets restores everything but users and encrypted topics", err)
	}
	return img, nil
}

// putPlan returns the plan of the claim, which is another if the run for another controller was first.
func (c *Cluster) putPlan(ctx context.Context, claim bucket.Owner, p *plan, points *catalog) (*plan, error) {
	err := c.Target.PutPlan(ctx, claim.ID, p)
	if !errors.Is(err, fs.ErrExist) {
		return p, err
	}
	first := new(plan)
	if err := c.Target.Plan(ctx, claim.ID, first); err != nil {
		return nil, err
	}
	exact := *c // the report has been confirmed
	exact.At = time.UnixMilli(p.Point.TimeMs)
	exact.Replace = true
	if conflict := exact.conflict(first, points); conflict != "" {
		return nil, c.errConflict(conflict)
	}
	return first, nil
}
