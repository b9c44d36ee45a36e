package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/host"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// A devNode is one node of a dev cluster. It runs as a child process of this program.
type devNode struct {
	id       int
	addr     string // for clients
	httpURL  string // "" without an HTTP listener
	console  bool
	bucket   string           // a URL, or ""
	defaults []settings.Entry // which the user may override
	settings []settings.Entry // which nobody may
	cmd      *exec.Cmd
	out      *display.PrefixedWriter
}

func (f *devFlags) checkNodes() error {
	switch {
	case f.nodes != 1 && f.nodes != 3 && f.nodes != 5:
		return command.Usagef("--nodes %d: it must be 1, 3 or 5", f.nodes)
	case f.nodes > 1 && (f.port == 0 || f.port+2*f.nodes-1 > 65535):
		return command.Usagef("--port %d: %d nodes need %d ports starting at this one, so it must be between 1 and %d", f.port, f.nodes, 2*f.nodes, 65536-2*f.nodes)
	}
	return nil
}

// devNodes lays out a cluster with one node for each controller port, and brokers from port first on.
func devNodes(first int, controllerPorts []int, dir string, security *devSecurity) []*devNode {
	count := len(controllerPorts)
	controller := func(id int) string { return remote.DevAddress(controllerPorts[id-1]) }
	var voters []string
	for id := 1; id <= count; id++ {
		voters = append(voters, strconv.Itoa(id)+"@"+controller(id))
	}
	var nodes []*devNode
	for id := 1; id <= count; id++ {
		n := &devNode{id: id, addr: remote.DevAddress(first + id - 1)}
		n.defaults = []settings.Entry{devSetting("default.replication.factor", "3")} // a process may be killed, and its records are there
		n.defaults = append(n.defaults, security.nodeSettings(true)...)
		n.settings = []settings.Entry{
			devSetting("node.id", strconv.Itoa(id)),
			devSetting("listeners", security.protocol()+"://"+n.addr+",CONTROLLER://"+controller(id)),
			devSetting("controller.listener.names", "CONTROLLER"),
			devSetting("controller.quorum.voters", strings.Join(voters, ",")),
			devSetting("log.dirs", filepath.Join(dir, "node"+strconv.Itoa(id))),
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// command returns the command that starts the node. The user's overrides must not include the
// settings that distinguish the nodes.
func (n *devNode) command(ctx context.Context, env *command.Env, flags *devFlags) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("cannot find the moldau executable to start the nodes with: %w", err)
	}
	args := []string{"server", "--log-format", flags.logs.Format, "--log-level", flags.logs.Level}
	for _, e := range slices.Concat(n.defaults, n.settings) {
		args = append(args, "--override", e.Name+"="+e.Value)
	}
	for _, o := range flags.overrides {
		args = append(args, "--override", o)
	}
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.Args[0] = os.Args[0] // the name that this program was called by
	cmd.Env = env.Environ
	cmd.Stdout, cmd.Stderr = n.out, n.out
	cmd.SysProcAttr = command.OwnProcessGroup()
	cmd.Cancel = func() error {
		_ = cmd.Process.Signal(os.Interrupt) // fails where it has ended, and where the system has no such thing
		return nil
	}
	cmd.WaitDelay = stopTimeout + 5*time.Second // the node ends itself before
	return cmd, nil
}

// checkOverrides rejects overrides of the settings that distinguish the nodes.
func (f *devFlags) checkOverrides(nodes []*devNode) error {
	overrides, err := settings.ReadOverrides(f.overrides)
	if err != nil {
		return command.Usagef("%v", err)
	}
	for _, o := range overrides {
		for _, e := range nodes[0].settings {
			if o.Name == e.Name {
				return command.Usagef("--override %s: it cannot be overridden with --nodes, which sets it for each node", o.Name)
			}
		}
	}
	return nil
}

// endedNode is a node whose process has ended, and how.
type endedNode struct {
	*devNode
	err error
}

// run starts the process and waits for its end.
func (n *devNode) run(started chan<- error, ended chan<- endedNode) {
	runtime.LockOSThread() // Linux takes the end of the thread that has started a process for that of its parent
	defer runtime.UnlockOSThread()
	err := n.cmd.Start()
	started <- err
	if err != nil {
		return
	}
	err = n.cmd.Wait()
	n.out.Flush()
	ended <- endedNode{n, err}
}

// planNodes lays out the cluster and checks the configuration of each node.
func planNodes(ctx context.Context, env *command.Env, flags *devFlags, dir string, services *devServices) ([]*devNode, error) {
	ports, err := host.ControllerPorts(ctx, env, flags.port, flags.nodes)
	if err != nil {
		return nil, err
	}
	nodes := devNodes(flags.port, ports, dir, flags.security)
	if err := flags.checkOverrides(nodes); err != nil {
		return nil, err
	}
	httpPorts, err := flags.httpPorts(ports)
	if err != nil {
		return nil, err
	}
	for i, n := range nodes {
		n.defaults = append(n.defaults, flags.tiering...)
		n.defaults = append(n.defaults, services.nodeSettings(env, slices.Concat(n.defaults, n.settings))...)
		n.defaults = append(n.defaults, devSetting(httpListener, remote.DevAddress(httpPorts[i])))
		cfg, err := flags.load(env, slices.Concat(n.defaults, n.settings))
		if err != nil {
			return nil, err
		}
		if flags.overridden(httpListener) && cfg.HTTP.Address != "" {
			return nil, command.Usagef("--override %s: with --nodes it can only be empty, for no HTTP; choose the ports with --http-port", httpListener)
		}
		n.httpURL, n.console = httpURL(cfg.HTTP), cfg.Console.Listener != ""
		n.bucket = bucketURL(cfg)
	}
	return nodes, nil
}

// devCluster runs the nodes until ctx is done or none is left. One that ends is reported and the others go on; before all
// are there it ends them too.
func devCluster(ctx context.Context, env *command.Env, flags *devFlags, dir string, services *devServices) error {
	used := hasFiles(filepath.Join(dir, "node1"))
	nodes, err := planNodes(ctx, env, flags, dir, services)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	c := &devRun{env: env, flags: flags, out: display.NewPrefixedWriter(&mu, env.Stderr, "moldau: "), stop: stop, ended: make(chan endedNode)}
	for _, n := range nodes {
		n.out = display.NewPrefixedWriter(&mu, env.Stderr, fmt.Sprintf("node %d | ", n.id))
		if err := c.start(ctx, n); err != nil {
			c.errs = append(c.errs, err)
			stop()
			break
		}
		c.addrs, c.httpURLs = append(c.addrs, n.addr), append(c.httpURLs, n.httpURL)
	}
	return c.run(ctx, func() error {
		at := devPlaces{brokers: c.addrs, http: c.httpURLs, console: nodes[0].console, services: services.start(c.addrs, used), dir: dir, kept: flags.data != ""}
		at.bucket = nodes[0].bucket
		if err := printWelcome(env, flags, at); err != nil {
			return err
		}
		return printFailureHelp(env.Stdout, nodes)
	})
}

// devRun is a cluster of dev while it runs. It belongs to one goroutine.
type devRun struct {
	env      *command.Env
	out      *display.PrefixedWriter
	stop     context.CancelFunc
	addrs    []string
	httpURLs []string
	running  int
	ended    chan endedNode // one for each that runs
	errs     []error

	flags        *devFlags
	exited       []*devNode // since the cluster was ready
	restartUntil time.Time  // a node that exits before then is started again
}

func (c *devRun) run(ctx context.Context, welcome func() error) error {
	formed := make(chan bool, 1)
	go func() { formed <- awaitNodes(ctx, c.env, c.addrs, c.flags.security) }()
	restart := make(chan os.Signal, 1)
	if restartSignal != nil {
		signal.Notify(restart, restartSignal)
		defer signal.Stop(restart)
	}
	ready := false
	for c.running > 0 {
		select {
		case ready = <-formed:
			if !ready { // they are being ended
				continue
			}
			if err := welcome(); err != nil {
				c.errs = append(c.errs, err)
				c.stop()
			}
		case <-restart:
			c.restart(ctx)
		case e := <-c.ended:
			c.running--
			c.nodeEnded(ctx, e, ready)
		}
	}
	if ctx.Err() == nil {
		c.errs = append(c.errs, errors.New("all nodes have exited"))
	}
	return errors.Join(c.errs...)
}

func (c *devRun) nodeEnded(ctx context.Context, e endedNode, ready bool) {
	how := "exit status 0"
	if e.err != nil {
		how = e.err.Error()
	}
	switch {
	case ctx.Err() != nil:
		if e.err != nil && !errors.Is(e.err, context.Canceled) { // which stands for a clean end
			c.errs = append(c.errs, fmt.Errorf("node %d did not stop cleanly: %s", e.id, how))
		}
	case !ready:
		c.errs = append(c.errs, fmt.Errorf("node %d exited before the cluster was ready: %s; see its output above", e.id, how))
		c.stop()
	default:
		fmt.Fprintf(c.out, "node %d at %s exited: %s; %d of %d nodes are still running\n", e.id, e.addr, how, c.running, len(c.addrs))
		if c.exited = append(c.exited, e.devNode); time.Now().Before(c.restartUntil) {
			c.restart(ctx)
		} else if restartSignal != nil && c.running > 0 {
			fmt.Fprintf(c.out, "to start it again: %s\n", restartCommand())
		}
	}
}

// nodesPoll is how often it is looked whether all nodes are there.
const nodesPoll = 100 * time.Millisecond

// nodesReportAfter is how long dev --secure waits silently. Its login can never succeed if the
// admin's password has been changed.
const nodesReportAfter = time.Minute

// awaitNodes returns true once every node is a broker of the cluster, and false when ctx is done.
func awaitNodes(ctx context.Context, env *command.Env, addrs []string, security *devSecurity) bool {
	client := remote.Brokers{Env: env, Addrs: strings.Join(addrs, ","), Timeout: 2 * time.Second, Settings: security.clientSettings()}
	tick := time.NewTicker(nodesPoll)
	defer tick.Stop()
	for reportAt := time.Now().Add(nodesReportAfter); ; {
		up := 0
		err := client.WithSeed(ctx, func(ctx context.Context, _ *kgo.Client, broker kmsg.Requestor) error {
			members, err := admin.DescribeMembers(ctx, broker)
			if err != nil {
				return err
			}
			for _, b := range members.Brokers {
				if !b.IsFenced {
					up++
				}
			}
			return nil
		})
		if up == len(addrs) {
			return true
		}
		if security != nil && err != nil && time.Now().After(reportAt) {
			fmt.Fprintf(env.Stderr, "moldau: still waiting for the nodes: %v\nmoldau: dev logs in with the password in %s\n", err, security.path(devPasswordFile))
			reportAt = time.Now().Add(nodesReportAfter)
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
}
