package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

const scriptVersion = "1.2.3"

func TestMain(m *testing.M) {
	for name, value := range applyVariables {
		os.Setenv(name, value)
	}
	testscript.Main(m, map[string]func(){
		"moldau": func() {
			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
			defer stop()
			p := &Program{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Environ: os.Environ(), Version: scriptVersion, Nodes: fakeRuntime{}}
			if dir := os.Getenv("FAKE_SOCKETS"); dir != "" {
				p.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
					return new(net.Dialer).DialContext(ctx, "unix", clitest.FakeSocket(dir, address))
				}
			}
			os.Exit(p.Main(ctx, os.Args[1:]))
		},
	})
}

// kafkaEnv names the brokers of an Apache Kafka for the Kafka scripts, which delete all of their
// topics and groups. test/compat/cli/kafka.sh sets it.
const kafkaEnv = "SCRATCH_KAFKA_BROKERS"

// TestScripts runs testdata/script: usage, errors, and what only Moldau can do. A script has no
// broker until it starts one with the command cluster.
func TestScripts(t *testing.T) {
	runScripts(scriptT{T: t, inProcess: true}, "testdata/script", nil)
}

// TestKafkaScripts runs testdata/kafka: the scripts that speak only the Kafka protocol. Each has an
// empty cluster of one broker, which is Moldau unless kafkaEnv is set.
func TestKafkaScripts(t *testing.T) {
	runScripts(scriptT{T: t, inProcess: true}, "testdata/kafka", emptyBrokers)
}

// TestRealScripts runs the scripts that need moldau as a process, for its signals or its children.
func TestRealScripts(t *testing.T) {
	runScripts(scriptT{T: t}, "testdata/process", nil)
}

// TestRealKafkaScripts is TestKafkaScripts for the scripts that need moldau as a process.
func TestRealKafkaScripts(t *testing.T) {
	runScripts(scriptT{T: t}, "testdata/kafka-process", emptyBrokers)
}

// scriptT is the test of a directory of scripts, or of one of them.
type scriptT struct {
	*testing.T
	// inProcess says that moldau runs in the test's process, in virtual time. The scripts then take
	// turns, because each has the working directory and the environment of the process.
	inProcess bool
}

func (s scriptT) Run(name string, run func(testscript.T)) {
	runWith := func(t *testing.T) { run(scriptT{T: t, inProcess: s.inProcess}) }
	s.T.Run(name, func(t *testing.T) {
		if s.inProcess && !againstKafka() {
			virtual.Test(t, runWith)
			return
		}
		runWith(t)
	})
}

func (s scriptT) Parallel() {
	if !s.inProcess && !againstKafka() {
		s.T.Parallel()
	}
}

func (scriptT) Verbose() bool { return testing.Verbose() }

func againstKafka() bool { return os.Getenv(kafkaEnv) != "" }

// runScripts runs the scripts in dir. Unless it is nil, brokers gives each its $MOLDAU_BROKERS.
func runScripts(t scriptT, dir string, brokers func(*testing.T) string) {
	params := testscript.Params{
		Dir:                 dir,
		WorkdirRoot:         t.TempDir(), // which outlasts the scripts' clusters
		RequireExplicitExec: true,
		Cmds:                scriptCommands,
		Condition: func(name string) (bool, error) {
			if name != "kafka" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return againstKafka(), nil
		},
		Setup: func(env *testscript.Env) error { return setUpScript(env, brokers) },
	}
	if !t.inProcess {
		params.Deadline, _ = t.Deadline()
	}
	testscript.RunT(t, params)
}

func setUpScript(env *testscript.Env, brokers func(*testing.T) string) error {
	t := env.T().(scriptT)
	s := &script{t: t.T, inProcess: t.inProcess, variables: map[string]string{"PATH": env.Getenv("PATH")}, started: map[string]*startedCommand{}}
	env.Values[scriptKey{}] = s
	if brokers != nil {
		s.export(env, remote.BrokersEnv, brokers(t.T))
	}
	socketDir, err := os.MkdirTemp("", "") // the work directory's name may be too long for a socket's
	if err != nil {
		return err
	}
	env.Defer(func() { os.RemoveAll(socketDir) })
	env.Setenv("SOCKETS", socketDir)
	env.Setenv("ESC", "\x1b")
	s.export(env, "FAKE_LOG", filepath.Join(env.WorkDir, "fake.log"))
	s.export(env, "XDG_CONFIG_HOME", filepath.Join(env.WorkDir, "config"))
	s.export(env, "TMPDIR", filepath.Join(env.WorkDir, "tmp"))
	if t.inProcess {
		t.Chdir(env.WorkDir)
	}
	return os.Mkdir(filepath.Join(env.WorkDir, "tmp"), 0o755)
}

// emptyBrokers returns the address of a cluster without topics and groups.
func emptyBrokers(t *testing.T) string {
	if !againstKafka() {
		return startCluster(t).brokers
	}
	brokers := os.Getenv(kafkaEnv)
	testclient.Must(t, emptyCluster(t.Context(), brokers))
	return brokers
}

// emptyCluster deletes all topics and groups. A group whose member was killed stays until that
// member's session ends.
func emptyCluster(ctx context.Context, brokers string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	for admin := kadm.NewClient(client); ; {
		topics, topicsErr := admin.ListTopics(ctx)
		groups, groupsErr := admin.ListGroups(ctx)
		if topicsErr == nil && groupsErr == nil && len(topics)+len(groups) == 0 {
			return nil
		}
		_, _ = admin.DeleteGroups(ctx, groups.Groups()...) // the next round shows what is left
		_, _ = admin.DeleteTopics(ctx, topics.Names()...)
		if !kclient.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("topics %v and groups %v remain: %w", topics.Names(), groups.Groups(), errors.Join(topicsErr, groupsErr, ctx.Err()))
		}
	}
}
