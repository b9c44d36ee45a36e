//go:build linux

package nodes

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// FromCommand returns a node that runs any command, such as Apache Kafka, and appends its output to
// the file log. In both, {} stands for the node's id.
func FromCommand(id int, command []string, log string) *Node {
	fill := strings.NewReplacer("{}", strconv.Itoa(id)).Replace
	n := &Node{ID: id, Host: "127.0.0.1", Log: fill(log), Moldau: fill(command[0])}
	for _, arg := range command[1:] {
		n.Args = append(n.Args, fill(arg))
	}
	return n
}

// AwaitStill returns once a process that was killed or paused does nothing any more. On a busy
// machine its threads go on for a while after the signal.
func (n *Node) AwaitStill(ctx context.Context) error {
	for !n.Ended() && !paused(n.Pid()) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("node %d is still running: %w", n.ID, ctx.Err())
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// paused reports whether every thread of a process is stopped by a signal.
func paused(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is valid
	for _, name := range threads {
		text, err := os.ReadFile(name)
		// The state follows the name of the program, which is in parentheses.
		if i := bytes.LastIndexByte(text, ')'); err != nil || i < 0 || !bytes.HasPrefix(text[i+1:], []byte(" T")) {
			return false
		}
	}
	return len(threads) > 0
}
