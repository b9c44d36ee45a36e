package apply

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

// TopicsSection is the section whose resources others can claim.
const TopicsSection = "topics"

// A Cluster is the servers that a run works on, and its options. Each client bounds the time of its
// own requests. Kinds get a copy for each reading of the cluster.
type Cluster struct {
	Client  *kgo.Client
	Broker  kmsg.Requestor // one broker, so that what is read comes from one view of the metadata
	Timeout time.Duration  // of one request
	// Registry and Connect are nil if no such server is known.
	Registry Call
	Connect  Call

	// User is the name by which the brokers know Client, or "" if only they can tell.
	User string
	// LogIn tries a SCRAM password on a connection of its own. It is nil without SASL.
	LogIn func(ctx context.Context, mechanism, user, password string) error

	Secrets *Secrets
	// KeepSecrets leaves the secrets that exist alone: they are not resolved, compared or set.
	KeepSecrets bool
	// Preview says that the plan is only shown, to a caller who may lack the rights and secrets for it.
	Preview bool
	Scope   Scope

	files  *Files
	owners map[string]string // by topic
	users  map[string]string // by topic
}

// Claim says that a topic belongs to owner, such as `link "dr"`. It is neither pruned nor exported.
func (c *Cluster) Claim(topic, owner string) { c.owners[topic] = owner }

// Keep says that user needs a topic. It is not pruned.
func (c *Cluster) Keep(topic, user string) { c.users[topic] = user }

// Claims returns what Claim and Keep were told of a topic. It is complete once all sections are read.
func (c *Cluster) Claims(topic string) (owner, user string) { return c.owners[topic], c.users[topic] }

// Declares reports whether the files have a resource.
func (c *Cluster) Declares(section, id string) bool {
	_, ok := c.files.defined[resourceKey{section: section, id: id}]
	return ok
}

// PrunesTopics reports whether the run can delete topics. An export has a scope too, but no files.
func (c *Cluster) PrunesTopics() bool {
	return c.files.resources != nil && c.Scope.Covers(TopicsSection)
}

// LeavesAlone reports whether a resource is neither in the files nor pruned. Its first name is its ID.
func (c *Cluster) LeavesAlone(section string, names ...string) bool {
	return !c.Declares(section, names[0]) && !c.Scope.Has(section, names...)
}

// Declared returns the resources of the files that are of type R.
func Declared[R Resource](c *Cluster) (declared []R) {
	for _, s := range c.files.sections {
		for _, r := range c.files.resources[s.name()] {
			if typed, ok := r.(R); ok {
				declared = append(declared, typed)
			}
		}
	}
	return declared
}

// ConfigOwner returns the section that is stored in a config, or "".
func (c *Cluster) ConfigOwner(of admin.ResourceKind, name string) string {
	for _, s := range c.files.sections {
		if s.ownsConfig(of, name) {
			return s.name()
		}
	}
	return ""
}

// read returns the sections that the files or the scope concern.
func (c Cluster) read(ctx context.Context, files *Files, report *Report) ([]liveSection, error) {
	c.files = files
	c.owners = make(map[string]string)
	c.users = make(map[string]string)
	var sections []liveSection
	for _, s := range files.sections {
		wanted := files.resources[s.name()]
		needed := len(wanted) > 0 || c.Scope.names(s.name())
		concerned := needed || c.Scope.Covers(s.name())
		if !concerned && !(s.keepsTopics() && c.PrunesTopics()) {
			continue
		}
		live, err := s.read(ctx, &c, wanted)
		switch {
		case err != nil && !concerned && !errors.Is(err, ErrAbsent):
			report.Warnings = append(report.Warnings, fmt.Sprintf("cannot tell whether %s need the topics that are pruned: %v", s.name(), err))
		case err != nil && (needed || !errors.Is(err, ErrAbsent)):
			return nil, fmt.Errorf("%s: %w", s.name(), err)
		case !concerned:
		case err != nil:
			report.Warnings = append(report.Warnings, fmt.Sprintf("the section %s is left out: %v", s.name(), err))
		default:
			sections = append(sections, live)
		}
	}
	return sections, nil
}

// identify returns the cluster's id, and fails if a file is meant for another.
func (c *Cluster) identify(ctx context.Context, pins []clusterPin) (id string, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := req.RequestWith(ctx, c.Broker)
	if err != nil {
		return "", fmt.Errorf("reading the cluster's id: %w", err)
	}
	if resp.ClusterID != nil {
		id = *resp.ClusterID
	}
	for _, pin := range pins {
		if pin.id != id {
			return "", pin.where.Errorf("the file is for cluster %q, but these brokers are cluster %q; check --brokers or --context", pin.id, id)
		}
	}
	return id, nil
}

// ErrOtherCluster is wrapped by an error of CheckServer.
var ErrOtherCluster = errors.New("belongs to another cluster")

// CheckServer returns an error unless the cluster id that a server reports is "" or that of the brokers.
func (c *Cluster) CheckServer(ctx context.Context, server, itsCluster string) error {
	id, err := c.identify(ctx, nil)
	if err == nil && itsCluster != "" && itsCluster != id {
		return fmt.Errorf("%s %w (%s) than the brokers (%s)", server, ErrOtherCluster, itsCluster, id)
	}
	return err
}
