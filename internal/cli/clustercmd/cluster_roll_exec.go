package clustercmd

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/roll"
)

// restartCommand is a running command of --exec.
type restartCommand struct{ *exec.Cmd }

func (c restartCommand) Pid() int { return c.Process.Pid }

// startCommand never makes what the cluster says of a node part of the command's text. The variables
// do not begin with MOLDAU_, because a node that inherits such a variable takes it as a setting.
func (f *rollFlags) startCommand(n admin.Node) (roll.Command, error) {
	host, port, _ := net.SplitHostPort(n.Address) // both are empty if the address is not known
	if strings.HasPrefix(host, "-") {
		return nil, fmt.Errorf("the node's host is %q, which a program would take as an option; correct its advertised.listeners", host)
	}
	cmd := exec.Command("sh", "-u", "-c", "--", f.exec) // with -u, a misspelt variable is an error
	cmd.Env = append(slices.Clone(f.env.Environ),
		fmt.Sprint("ROLL_NODE_ID=", n.ID),
		"ROLL_NODE_HOST="+host,
		"ROLL_NODE_PORT="+port,
		"ROLL_NODE_RACK="+n.Rack,
		"ROLL_NODE_ROLES="+rolesOf(n))
	cmd.Stdout = display.Unguarded(f.env.Stderr) // standard output has the progress
	cmd.Stderr = cmd.Stdout
	detach(cmd)
	return restartCommand{cmd}, cmd.Start()
}

// rolesOf returns a node's process.roles.
func rolesOf(n admin.Node) string {
	switch {
	case n.BrokerRole && n.ControllerRole:
		return "broker,controller"
	case n.ControllerRole:
		return "controller"
	}
	return "broker"
}
