//go:build linux

package nodes

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
)

// Roll runs moldau cluster roll of the given binary, which is told only the address of node 1. Its
// command prints the node's id, upon which restart is called. Roll fails unless each node has had one turn.
func (c *Cluster) Roll(ctx context.Context, moldau string, restart func(*Node) error, log func(line string), flags ...string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	args := []string{"cluster", "roll", "--brokers", c.Address(1), "--exec", `echo "restart $ROLL_NODE_ID"`}
	cmd := exec.CommandContext(ctx, moldau, append(args, flags...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	var turns []int32
	for lines := bufio.NewScanner(out); lines.Scan(); {
		log(lines.Text())
		var id int32
		if _, err := fmt.Sscanf(lines.Text(), "restart %d", &id); err != nil {
			continue
		}
		turns = append(turns, id)
		if err := restart(c.Node(id)); err != nil {
			cancel()
			return errors.Join(err, cmd.Wait())
		}
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("moldau cluster roll: %w", err)
	}
	if !slices.EqualFunc(slices.Sorted(slices.Values(turns)), c.Nodes, func(id int32, n *Node) bool { return int(id) == n.ID }) {
		return fmt.Errorf("the roll has restarted the nodes %v, of %d", turns, len(c.Nodes))
	}
	return nil
}
