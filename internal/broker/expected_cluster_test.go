package broker

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

const otherCluster = "another-cluster-id"

func expecting(id string) [2]string { return [2]string{config.ExpectedClusterSetting, id} }

func refusalNames(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range append(texts, config.ExpectedClusterSetting) {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want a refusal that names %s", err, text)
		}
	}
}

func TestExpectedClusterRefusesOtherData(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		b := started(t, disk)
		id := b.metadata.Image().ClusterID()
		stopped(t, b)
		before := contents(t, disk, "/data")

		b = newTestBroker(t, disk, expecting(otherCluster), [2]string{"log.dirs", "/data,/new"})
		refusalNames(t, b.Start(t.Context()), id, otherCluster)
		if _, err := disk.Stat("/new"); !errors.Is(err, fs.ErrNotExist) || !maps.Equal(before, contents(t, disk, "/data")) {
			t.Errorf("the directories were written to; /new: %v", err)
		}
		stopped(t, started(t, disk, expecting(id)))
	})
}

func TestExpectedClusterIsNotFoundedAlone(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		b := newTestBroker(t, disk, expecting(otherCluster))
		_, err := Adopt(t.Context(), b.cfg, b.deps, "/data")
		refusalNames(t, err, otherCluster, "mount")
		_, err = Restore(t.Context(), b.cfg, b.deps, RestoreOptions{})
		refusalNames(t, err, otherCluster, "new cluster")
		refusalNames(t, b.Start(t.Context()), otherCluster, "mount")
		if _, err := disk.Stat("/data"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the mount point was written to: %v", err)
		}
	})
}

func TestExpectedClusterIsTheOnlyOneJoined(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		id, at := g.broker(1).metadata.Image().ClusterID(), g.Nodes[0].ControllerAddr
		for i, way := range []struct {
			roles          config.Roles
			setting, value string
		}{
			{inproc.Combined, "controller.quorum.join", at},
			{config.Roles{Broker: true}, "controller.quorum.bootstrap.servers", at},
			{config.Roles{Broker: true}, "controller.quorum.voters", "1@" + at},
			{config.Roles{Controller: true}, "controller.quorum.voters", "1@" + at + ",6@SELF,7@" + g.FreeAddr()},
		} {
			n := g.AddNode(3+i, way.roles)
			place := []string{way.setting, strings.Replace(way.value, "SELF", n.ControllerAddr, 1)}
			n.Settings = inproc.Settings(append(place, config.ExpectedClusterSetting, otherCluster)...)
			refusalNames(t, n.Start(t.Context()), id, otherCluster)
			d, err := g.broker(1).quorum.Describe(t.Context())
			if err != nil || len(d.Voters) != 1 || len(d.Observers) > 0 || log.ClusterOf(n.FS, "/data") != "" {
				t.Fatalf("%s has left a trace: %+v, %v", way.setting, d, err)
			}
			n.Settings = inproc.Settings(append(place, config.ExpectedClusterSetting, id)...)
		}
		g.StartNodes(g.Nodes[2:5]...) // correcting the id is enough
	})
}

// lineSignal calls seen for each line of a log that contains text.
type lineSignal struct {
	text string
	seen func()
}

func (s lineSignal) Write(line []byte) (int, error) {
	if strings.Contains(string(line), s.text) {
		s.seen()
	}
	return len(line), nil
}

func TestExpectedClusterIsNotFoundedByEmptyVoters(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		id := c.nodes[0].metadata.Image().ClusterID()
		c.stopAll()
		c.addSettings(config.ExpectedClusterSetting, id)

		var starting sync.WaitGroup
		for _, n := range c.Nodes {
			ctx, cancel := context.WithCancel(t.Context())
			n.FS = vfs.NewMem()
			n.Logger = slog.New(slog.NewTextHandler(lineSignal{"waiting for a controller of the expected cluster", cancel}, nil))
			starting.Go(func() {
				err := n.Start(ctx)
				if begun, _ := quorum.HasState(n.FS, "/data"); begun || !errors.Is(err, context.Canceled) {
					t.Errorf("an empty voter did not wait: %v", err)
				}
			})
		}
		starting.Wait()

		c.disks[2] = vfs.NewMem() // two disks are back, and one is replaced
		c.start(0, 1, 2)
		if now := c.nodes[2].metadata.Image().ClusterID(); now != id {
			t.Errorf("the empty node is in cluster %s, want %s", now, id)
		}
	})
}

func TestExpectedClusterRefusesOtherMetadata(t *testing.T) {
	delta := metadata.NewDelta(nil)
	if err := delta.Replay(&metadata.ClusterRecord{ClusterID: "founded-meanwhile"}); err != nil {
		t.Fatal(err)
	}
	m := newMetadataLog(1, slog.New(slog.DiscardHandler))
	m.expectedCluster = otherCluster
	refusalNames(t, m.Restore(1, 1, delta.Apply(1, 1).AppendSnapshot(nil)), "founded-meanwhile", otherCluster)
}
