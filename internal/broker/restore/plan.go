package restore

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A plan is a prepared restore of a cluster, as the target bucket stores it. It has no secrets.
// docs/develop/format/restore.md describes it.
type plan struct {
	ClusterID  string `json:"clusterId"`
	OwnerEpoch int64  `json:"ownerEpoch"`

	From           string         `json:"from"`
	Point          bucket.PointID `json:"point"`
	Brokers        int            `json:"brokers"`
	Download       bool           `json:"download,omitempty"`
	WithoutSecrets bool           `json:"withoutSecrets,omitempty"`
	Exclude        []string       `json:"exclude,omitempty"`

	// Entries has the first entries of the metadata log, apart from the secrets. See Founding.
	Entries [][]byte                   `json:"entries"`
	Topics  []controller.RestoredTopic `json:"topics"`
	// Start is what the new cluster records, with the time, before it creates a topic.
	Start  bucket.PlanStart  `json:"start"`
	Report backupapi.Restore `json:"report"`
}

// conflict returns how a plan differs from what is asked for, or "". An option that is not given matches
// any plan, unless that is to be replaced. The point and the exclusions must always match, since the plan may be that of an old rehearsal.
func (c *Cluster) conflict(p *plan, points *catalog) string {
	at, _ := points.find(c.At) // a time without a point matches no plan
	switch {
	case !c.isSource(p.From):
		return "--from " + p.From
	case at != p.Point && c.At.IsZero():
		return fmt.Sprintf("--at %s, although the newest point is of %s", timeText(p.Point.TimeMs), timeText(at.TimeMs))
	case at != p.Point:
		return "--at " + timeText(p.Point.TimeMs)
	case c.brokers() != p.Brokers && (c.Replace || c.Brokers != 0):
		return fmt.Sprintf("--brokers %d", p.Brokers)
	case c.Download != p.Download && (c.Replace || c.Download):
		return fmt.Sprintf("--download=%t", p.Download)
	case c.WithoutSecrets != p.WithoutSecrets && (c.Replace || c.WithoutSecrets):
		return fmt.Sprintf("--without-secrets=%t", p.WithoutSecrets)
	case !slices.Equal(c.excluded(), p.Exclude):
		return fmt.Sprintf("--exclude=%s", strings.Join(p.Exclude, ","))
	case c.Config.ClusterID != "" && c.Config.ClusterID != p.ClusterID:
		return "the cluster id " + p.ClusterID
	}
	return ""
}

func (c *Cluster) errConflict(with string) error {
	return fmt.Errorf("a restore into %s has been prepared with %s; all controllers need the same one, so "+
		"use that, or give --replace and then run the command again for the other controllers", c.Config.Remote.URL, with)
}

func (c *Cluster) isSource(url string) bool {
	from, fromErr := c.Config.RemoteAt(c.From)
	other, otherErr := c.Config.RemoteAt(url)
	return fromErr == nil && otherErr == nil && from.Contains(&other) && other.Contains(&from)
}

// brokers returns how many brokers the new cluster waits for.
func (c *Cluster) brokers() int {
	if c.Brokers > 0 {
		return c.Brokers
	}
	return max(1, len(c.Config.Voters))
}

// excluded returns the excluded topics in order, each once.
func (c *Cluster) excluded() []string { return slices.Compact(slices.Sorted(slices.Values(c.Exclude))) }

// started returns the record of a start of the plan.
func (p *plan) started(now time.Time) bucket.PlanStart {
	start := p.Start
	start.StartedMs = now.UnixMilli()
	return start
}
