package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/clients"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const validateTimeout = 10 * time.Second

func settingError(name, format string, args ...any) error {
	return &connect.SettingError{Name: name, Err: fmt.Errorf(format, args...)}
}

// unsupported returns an error for each of MirrorMaker 2's settings that would be unsafe to ignore.
func unsupported(c connect.Config) (errs []error) {
	for name, value := range c {
		protocol, ofTarget := c[sourcePrefix+"security.protocol"], strings.HasPrefix(name, "target.")
		if ofTarget || strings.Contains(name, ".override.") {
			protocol = cmp.Or(c[clients.WorkerProtocol], "PLAINTEXT")
		}
		switch value = strings.TrimSpace(value); {
		case value == "":
		case ofTarget && protocol != "PLAINTEXT" && clientsec.IsSecret(name):
			errs = append(errs, settingError(name, "the mirror would not log in with this; give its credentials for the target under producer.override."))
		case strings.HasSuffix(name, "security.protocol") && !strings.EqualFold(value, protocol):
			errs = append(errs, settingError(name, "the mirror would not use %s: it reaches the source as %ssecurity.protocol says, and the target as the worker does", value, sourcePrefix))
		case strings.HasSuffix(name, ".filter.class") && !strings.HasPrefix(value, javaPackage+"Default"):
			errs = append(errs, settingError(name, "Java classes cannot be loaded; use topics, groups and the settings that end in .exclude"))
		}
	}
	return errs
}

// conflicts returns an error for each combination of settings that cannot work.
func (c *config) conflicts() (errs []error) {
	check := func(failed bool, name, problem string) {
		if failed {
			errs = append(errs, settingError(name, "%s", problem))
		}
	}
	const unprefixed = "it is empty; to keep the names of topics, set replication.policy.class=identity"
	check(!c.identity && c.sourceAlias == "", "source.cluster.alias", unprefixed)
	check(!c.identity && c.separator == "", "replication.policy.separator", unprefixed)
	check(c.sourceAlias == c.targetAlias, "target.cluster.alias", "it equals source.cluster.alias; give each cluster its own")
	check(len(c.topics) == 0, "topics", "it is empty; name the topics to mirror, or set .* for all")
	check(c.syncGroups && c.transformed, "sync.group.offsets.enabled",
		"offsets cannot be translated, because transforms can move records to other topics; remove the transforms")
	check(c.syncGroups && c.identity && c.provenance, "sync.group.offsets.enabled",
		"topics that are mirrored both ways under the same names have their records in different orders, so a translated offset would skip some; "+
			"if nothing mirrors them back, set provenance.header.enabled=false, and otherwise use the default replication policy")
	return errs
}

func validate(ctx context.Context, c *connect.Connector) error {
	cfg, err := parseConfig(c)
	if err != nil {
		return err
	}
	source, err := describeCluster(ctx, cfg.source)
	if err != nil {
		return settingError(sourcePrefix+"bootstrap.servers", "cannot reach the source cluster: %w; check the addresses and the security settings, and that its brokers are up", err)
	}
	if !cfg.identity {
		return nil
	}
	target, err := describeCluster(ctx, c.ClientOptions)
	if err != nil {
		return fmt.Errorf("cannot reach the worker's cluster: %w", err)
	}
	if sameCluster(source, target) {
		return errOntoItself
	}
	return nil
}

var errOntoItself = settingError(sourcePrefix+"bootstrap.servers",
	"this is the worker's own cluster, so each topic would be mirrored into itself; name another cluster, or use the default replication policy")

func describeCluster(ctx context.Context, options []kgo.Opt) (kadm.Metadata, error) {
	client, err := kgo.NewClient(options...)
	if err != nil {
		return kadm.Metadata{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, validateTimeout, errors.New("no response within "+validateTimeout.String()))
	defer cancel()
	described, err := kadm.NewClient(client).Metadata(ctx)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return described, err
}

// sameCluster does not rely on cluster IDs alone, because clusters that were set up from one
// template often share theirs. Topic IDs are random, and a worker's cluster always has topics.
func sameCluster(a, b kadm.Metadata) bool {
	if a.Cluster != b.Cluster {
		return false
	}
	for name, topic := range a.Topics {
		if other, ok := b.Topics[name]; ok && other.ID == topic.ID {
			return true
		}
	}
	return false
}
