//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/test/harness/nodes"
)

const (
	superUser    = "admin"
	registryPort = 9 // after the stage's first
)

// nodeProperties takes the id, the voters, the two addresses, the data, the secret, the key, the bucket,
// the replicas and the least in-sync replicas. Its last paragraph makes logs roll, compact and move to the
// bucket during a short run, and shortens waits.
const nodeProperties = `process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
listeners=CLIENTS://%s,CONTROLLER://%s
listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=CLIENTS
controller.listener.names=CONTROLLER
log.dirs=%s
cluster.secret.file=%s
sasl.enabled.mechanisms=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
auto.create.topics.enable=false
backup.enable=true
backup.interval.ms=1000
backup.key.file=%s
remote.log.storage.system.enable=true
remote.storage.url=file://%s
default.replication.factor=%[9]d
offsets.topic.replication.factor=%[9]d
transaction.state.log.replication.factor=%[9]d
share.coordinator.state.topic.replication.factor=%[9]d
transaction.state.log.min.isr=%[10]d
share.coordinator.state.topic.min.isr=%[10]d
offsets.topic.num.partitions=4
transaction.state.log.num.partitions=4
share.coordinator.state.topic.num.partitions=4

log.roll.ms=5000
log.cleaner.backoff.ms=1000
log.retention.check.interval.ms=1000
remote.log.manager.task.interval.ms=1000
group.initial.rebalance.delay.ms=0
group.share.assignment.interval.ms=0
group.share.heartbeat.interval.ms=500
group.share.min.heartbeat.interval.ms=500
`

// A site is a cluster and its schema registry. One runs at a time.
type site struct {
	stage
	*nodes.Cluster
	home     string
	bucket   string
	registry *nodes.Node
	schemas  *sr.Client
	admin    *kadm.Client
}

// newSite writes the files of a cluster, and starts nothing. extra is added to its properties.
func (s stage) newSite(ctx context.Context, name string, size int, bucket, extra string) (*site, error) {
	t := &site{stage: s, home: filepath.Join(s.dir, name), bucket: bucket}
	if err := errors.Join(os.Mkdir(t.home, 0o700), os.MkdirAll(bucket, 0o700)); err != nil {
		return nil, err
	}
	t.Cluster = nodes.New(s.moldau, t.home, s.port)
	t.Nodes = t.Nodes[:size]
	secret := filepath.Join(t.home, "cluster.secret")
	if err := s.command(ctx, nil, "secret", "new", "--out", secret); err != nil {
		return nil, err
	}
	var voters []string
	for _, n := range t.Nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", n.ID, t.ControllerAddress(int32(n.ID))))
	}
	for _, n := range t.Nodes {
		id := int32(n.ID)
		text := fmt.Sprintf(nodeProperties, id, strings.Join(voters, ","), t.Address(id), t.ControllerAddress(id),
			n.Data, secret, s.keyFile(), bucket, size, size/2+1)
		if err := os.WriteFile(propertiesFile(n), []byte(text+extra), 0o600); err != nil {
			return nil, err
		}
	}
	address := fmt.Sprintf("127.0.0.1:%d", s.port+registryPort)
	serve := append([]string{s.moldau, "registry", "serve", "--listen", address}, t.loginFlags()...)
	t.registry = nodes.FromCommand(0, serve, filepath.Join(t.home, "registry.log"))
	var err error
	t.schemas, err = sr.NewClient(sr.URLs("http://" + address))
	return t, err
}

func propertiesFile(n *nodes.Node) string { return n.Data + ".properties" }

func (s stage) keyFile() string { return filepath.Join(s.dir, "backup.key") }

func (s stage) passwordFile() string { return filepath.Join(s.dir, "admin.password") }

func password(user string) string { return user + "-secret" }

// launch starts the nodes, and waits for nothing. The caller must call kill in any case.
func (t *site) launch() error {
	for _, n := range t.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	cl, err := t.client(superUser)
	if err != nil {
		return err
	}
	t.admin = kadm.NewClient(cl)
	return nil
}

// ready returns once all brokers are up and the registry serves.
func (t *site) ready(ctx context.Context) error {
	if err := t.awaitHealth(ctx); err != nil {
		return err
	}
	if err := t.registry.Start(); err != nil {
		return err
	}
	return await(ctx, "the registry serves", func(ctx context.Context) error {
		_, err := t.schemas.Subjects(ctx)
		return err
	})
}

// awaitLive is like await, and fails at once if a node exits.
func (t *site) awaitLive(ctx context.Context, what string, done func(context.Context) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	return await(ctx, what, func(ctx context.Context) error {
		for _, n := range t.Nodes {
			if n.Ended() {
				fail(fmt.Errorf("node %d has exited; see %s", n.ID, n.Log))
			}
		}
		return done(ctx)
	})
}

func (t *site) awaitHealth(ctx context.Context) error {
	return t.awaitLive(ctx, "the cluster is healthy", func(ctx context.Context) error {
		var h nodes.Health
		err := t.ask(ctx, &h, "cluster", "health", "--timeout", "4s")
		if err == nil && h.Brokers != len(t.Nodes) {
			err = fmt.Errorf("%d brokers are up", h.Brokers)
		}
		return err
	})
}

func (t *site) kill() {
	t.KillAll()
	t.registry.Kill()
	if t.admin != nil {
		t.admin.Close()
	}
}

func (t *site) clientOptions(user string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(strings.Split(t.Addresses(), ",")...),
		kgo.SASL(scram.Auth{User: user, Pass: password(user)}.AsSha512Mechanism()),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}
}

func (t *site) client(user string, opts ...kgo.Opt) (*kgo.Client, error) {
	defaults := append(t.clientOptions(user), kgo.ProducerLinger(0), kgo.FetchMaxWait(200*time.Millisecond))
	return kgo.NewClient(append(defaults, opts...)...)
}

func (t *site) loginFlags() []string {
	return []string{"-b", t.Addresses(), "--sasl-user", superUser, "--sasl-password-file", t.passwordFile()}
}

// ask runs a client command as the super user.
func (t *site) ask(ctx context.Context, into any, args ...string) error {
	return t.command(ctx, into, append(args, t.loginFlags()...)...)
}

// command runs the program. Unless into is nil, it asks for JSON and decodes it.
func (s stage) command(ctx context.Context, into any, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if into != nil {
		args = append(args, "-o", "json")
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, s.moldau, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("moldau %s: %w:\n%s%s", strings.Join(args, " "), errors.Join(err, ctx.Err()), &stdout, &stderr)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(stdout.Bytes(), into)
}
