//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/moldau/moldau/test/harness/nodes"
)

// schedule kills processes at random and starts them again.
type schedule struct {
	random             *rand.Rand
	brokers, instances []*nodes.Node
	// down has the processes that were killed, with the time of their next start.
	down map[*nodes.Node]time.Time

	brokerKills, instanceKills, deletions int
}

// run kills a process every two to six seconds, and starts all again at the end. It stops early if
// keepsUp fails.
func (s *schedule) run(ctx context.Context, length time.Duration, keepsUp func() error) error {
	next := time.Now()
	for end := next.Add(length); time.Now().Before(end); {
		if err := s.checkRunning(); err != nil {
			return err
		}
		if err := keepsUp(); err != nil {
			return fmt.Errorf("the application fell behind: %w", err)
		}
		if time.Now().After(next) {
			next = time.Now().Add(s.between(2*time.Second, 6*time.Second))
			if err := s.strike(); err != nil {
				return err
			}
		}
		if err := s.restart(time.Now()); err != nil {
			return err
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return s.restart(time.Now().Add(time.Hour))
}

// strike keeps two brokers up, which is a quorum, and one instance.
func (s *schedule) strike() error {
	brokers, instances := s.running(s.brokers), s.running(s.instances)
	switch broker := s.random.IntN(5) < 2; {
	case len(brokers) == len(s.brokers) && (broker || len(instances) == 1):
		s.brokerKills++
		s.kill("broker", brokers, s.between(0, 5*time.Second))
	case len(instances) > 1:
		s.instanceKills++
		downtime := s.between(0, 2*time.Second)
		if s.instanceKills%4 == 2 {
			downtime = s.between(8*time.Second, 20*time.Second) // its tasks move
		}
		if n := s.kill("instance", instances, downtime); s.instanceKills%3 == 0 {
			s.deletions++
			logf("deleted the state of instance %d", n.ID)
			return os.RemoveAll(n.Data)
		}
	}
	return nil
}

func (s *schedule) kill(kind string, candidates []*nodes.Node, downtime time.Duration) *nodes.Node {
	n := candidates[s.random.IntN(len(candidates))]
	n.Kill()
	s.down[n] = time.Now().Add(downtime)
	logf("killed %s %d for %.1f s", kind, n.ID, downtime.Seconds())
	return n
}

// restart starts the processes that are due by now.
func (s *schedule) restart(now time.Time) error {
	for n, due := range s.down {
		if now.After(due) {
			delete(s.down, n)
			if err := n.Start(); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkRunning fails if a process has exited without being killed.
func (s *schedule) checkRunning() error {
	for _, n := range s.running(slices.Concat(s.brokers, s.instances)) {
		if n.Ended() {
			return fmt.Errorf("a process exited by itself; see %s", n.Log)
		}
	}
	return nil
}

func (s *schedule) running(all []*nodes.Node) []*nodes.Node {
	return slices.DeleteFunc(slices.Clone(all), func(n *nodes.Node) bool { return !s.down[n].IsZero() })
}

func (s *schedule) between(low, high time.Duration) time.Duration {
	return low + time.Duration(s.random.Int64N(int64(high-low)))
}

// logf prints a line with the time, for comparison with the logs of the processes.
func logf(format string, args ...any) {
	fmt.Println(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
