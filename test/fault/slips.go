//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/slips"
)

// playSlips plays the slips of some seeds, each on a new cluster. The first that fails leaves its data.
func (s *stage) playSlips(ctx context.Context, first uint64, count int, only string) error {
	names := strings.FieldsFunc(only, func(r rune) bool { return r == ',' || r == ' ' })
	for seed := first; seed < first+uint64(count); seed++ {
		dir := filepath.Join(s.dir, fmt.Sprint("seed", seed))
		outcome, err := s.playSeed(ctx, seed, names, dir)
		if err != nil {
			return fmt.Errorf("seed %d: %w; in %s after %q; the data and the logs are in %s\nrepeat: make suite NAME=fault-slips SEED=%[1]d N=1 SLIPS=%[6]q",
				seed, err, outcome.Layout, outcome.Slips, dir, only)
		}
		fmt.Printf("ok     seed %d, %v\n", seed, outcome)
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return nil
}

func (s *stage) playSeed(ctx context.Context, seed uint64, only []string, dir string) (slips.Outcome, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return slips.Outcome{}, err
	}
	journal, err := os.Create(filepath.Join(dir, "operator.log"))
	if err != nil {
		return slips.Outcome{}, err
	}
	defer journal.Close()
	p := newProcesses(s.moldau, dir, s.port)
	defer p.KillAll()
	outcome, err := slips.Run(ctx, seed, slips.Config{
		Machines:  p,
		Addresses: func(id int32) (string, string) { return p.Address(id), p.ControllerAddress(id) },
		Disk:      func(id int32) (vfs.FS, string) { return vfs.OS, p.Node(id).Data },
		Only:      only,
		Logf:      log.New(journal, "", log.Ltime|log.Lmicroseconds|log.LUTC).Printf,
	})
	p.Nodes = p.Nodes[:outcome.Nodes] // the others have no log
	return outcome, errors.Join(err, p.Sound())
}

// processes implements slips.Machines.
type processes struct{ *nodes.Cluster }

func newProcesses(moldau, dir string, port int) processes {
	c := &nodes.Cluster{Moldau: moldau, Port: port}
	for id := 1; id <= slips.Nodes; id++ {
		c.Nodes = append(c.Nodes, nodes.NewNode(moldau, dir, id))
	}
	return processes{c}
}

// configure writes a node's properties file, and returns its name.
func (p processes) configure(id int32, settings []string) (string, error) {
	name := p.Node(id).Data + ".properties"
	return name, os.WriteFile(name, []byte(strings.Join(settings, "\n")+"\n"), 0o644)
}

func (p processes) Start(id int32, settings []string) error {
	if p.Runs(id) {
		return nil
	}
	if _, err := p.configure(id, settings); err != nil {
		return err
	}
	return p.Node(id).Start()
}

func (p processes) Runs(id int32) bool { return !p.Node(id).Ended() }

// Stop accepts any exit status: a node may be refusing to start at this moment.
func (p processes) Stop(id int32) error {
	if !p.Runs(id) {
		return nil
	}
	err := p.Node(id).Stop()
	var status *exec.ExitError
	if errors.As(err, &status) || errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

func (p processes) Crash(id int32) { p.Node(id).Kill() }

func (p processes) Isolate(id int32) (reconnect func() error, err error) {
	return p.Node(id).Continue, p.Node(id).Pause()
}

func (p processes) RecoverQuorum(id int32, settings []string) error {
	name, err := p.configure(id, settings)
	if err != nil {
		return err
	}
	if out, err := exec.Command(p.Moldau, "quorum", "recover", "--config", name, "--yes").CombinedOutput(); err != nil {
		return fmt.Errorf("moldau quorum recover: %w: %s", err, out)
	}
	return nil
}
