package broker

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

// produce creates a topic and writes some records to it.
func produce(t *testing.T, b *Broker, topic string) {
	t.Helper()
	cl := clientOf(t, b, kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = topic, 3, 1
	req.Topics = append(req.Topics, rt)
	if _, err := req.RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord("hello")).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// However far a node is with its start when the disk of its metadata log fails, it says so and does not wait for ever. An adoption is a start
// without clients.
func TestStartEndsWithTheMetadataLog(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		broken := errors.New("the disk is broken")
		for name, run := range map[string]func(context.Context, *Broker) error{
			"start": func(ctx context.Context, b *Broker) error {
				if err := b.Start(ctx); err != nil {
					return err
				}
				return b.Stop(context.Background())
			},
			"adoption": func(ctx context.Context, b *Broker) error {
				_, err := Adopt(ctx, b.cfg, b.deps, "/data")
				if err != nil && err.Error() == "/data has no unregistered partition directories to adopt" {
					return nil // so far it has come
				}
				return err
			},
		} {
			for writes := 0; ; writes++ {
				disk := vfs.NewFault(vfs.NewMem())
				fault := disk.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: "/data/__cluster_metadata-0/*.log", Skip: writes, Err: broken})
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				err := run(ctx, newTestBroker(t, disk))
				cancel()
				if err == nil && fault.Hits() == 0 {
					break
				}
				if !errors.Is(err, broken) {
					t.Errorf("%s, after %d writes: %v", name, writes, err)
				}
			}
		}
	})
}

// A lone node founds no cluster in a directory of Apache Kafka whose disk fails at the first start: the next start would take that for Kafka's.
func TestFailedFirstStartOnKafkasDirectories(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewFault(vfs.NewMem())
		from := started(t, disk)
		createTopic(t, from, "t", 1)
		writeOne(t, from, "t", 0)
		stopped(t, from)
		forgetCluster(t, disk)
		for _, dir := range []string{"/data", "/more"} {
			if err := errors.Join(disk.MkdirAll(dir), vfs.ReplaceFile(disk, dir, "meta.properties", []byte("version=1\ncluster.id=kafkas\nnode.id=1\n"))); err != nil {
				t.Fatal(err)
			}
		}
		start := func() error {
			b := newTestBroker(t, disk)
			b.cfg.LogDirs = append(b.cfg.LogDirs, "/more")
			if err := b.Start(t.Context()); err != nil {
				return err
			}
			return b.Stop(context.Background())
		}
		fault := disk.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "/data/t-0/*.log", Err: syscall.EIO})
		if err := start(); !errors.Is(err, syscall.EIO) {
			t.Errorf("it starts on a broken disk with %v", err)
		}
		fault.Remove()
		if err := start(); err != nil {
			t.Errorf("with the disk well again: %v", err)
		}
	})
}

// A node with its directories in another order does not begin a cluster without topics, be it a broker too or not.
func TestMetadataLogElsewhere(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		stopped(t, started(t, disk))
		b := newTestBroker(t, disk)
		b.cfg.NamedLogDirs, b.cfg.LogDirs, b.cfg.MetadataLogDir = []string{"/new", "/data"}, []string{"/new"}, "/new"
		err := b.Start(t.Context())
		if err == nil {
			stopped(t, b)
		}
		if want := "set metadata.log.dir=/data"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not say to %s", err, want)
		}
		stopped(t, started(t, disk))
	})
}

// Clients that give a change of topics no time are answered when it is made, not that their time is over.
func TestTopicsWithoutTimeOut(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := started(t, vfs.NewMem())
		defer stopped(t, b)
		cl := clientOf(t, b)
		defer cl.Close()
		create := kmsg.NewPtrCreateTopicsRequest()
		created := kmsg.NewCreateTopicsRequestTopic()
		created.Topic, created.NumPartitions, created.ReplicationFactor = "t", 1, 1
		create.Topics, create.TimeoutMillis = append(create.Topics, created), 0
		more := kmsg.NewPtrCreatePartitionsRequest()
		grown := kmsg.NewCreatePartitionsRequestTopic()
		grown.Topic, grown.Count = "t", 3
		more.Topics, more.TimeoutMillis = append(more.Topics, grown), 0
		remove := kmsg.NewPtrDeleteTopicsRequest()
		removed := kmsg.NewDeleteTopicsRequestTopic()
		removed.Topic = kmsg.StringPtr("t")
		remove.TopicNames, remove.Topics, remove.TimeoutMillis = []string{"t"}, append(remove.Topics, removed), 0
		if resp, err := create.RequestWith(t.Context(), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatalf("create: %+v, %v", resp, err)
		}
		if resp, err := more.RequestWith(t.Context(), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Errorf("add partitions: %+v, %v", resp, err)
		}
		if resp, err := remove.RequestWith(t.Context(), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Errorf("delete: %+v, %v", resp, err)
		}
	})
}

// contents are the files under dir, but for locks.
func contents(t *testing.T, fsys vfs.FS, dir string) map[string]string {
	t.Helper()
	names, err := fsys.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	for _, name := range names {
		path := filepath.Join(dir, name)
		info, err := fsys.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // a running broker has just deleted it
		}
		if err != nil {
			t.Fatal(err)
		}
		switch {
		case name == ".lock":
		case info.IsDir():
			for k, v := range contents(t, fsys, path) {
				all[k] = v
			}
		default:
			b, err := vfs.ReadFile(fsys, path, 64<<20)
			if err != nil {
				t.Fatal(err)
			}
			all[path] = string(b)
		}
	}
	return all
}

// A start that is refused for the sake of the metadata log leaves every other file as it was, though the
// logs would have to be checked after a crash, or would be marked as in use.
func TestDamagedMetadataTouchesNothing(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"clean", "killed"} {
		t.Run(end, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				disk := vfs.NewMem()
				b := started(t, disk)
				produce(t, b, "t")
				killed := disk.CrashClone(vfs.SomeUnsynced, 3)
				stopped(t, b)
				if end == "killed" {
					disk = killed
				}
				damageMetadata(t, disk)
				before := contents(t, disk, "/data")
				again := newTestBroker(t, disk)
				if err := again.Start(t.Context()); !errors.Is(err, quorum.ErrDamaged) {
					t.Fatalf("started with %v", err)
				}
				after := contents(t, disk, "/data")
				for path, was := range before {
					if is, found := after[path]; !derived(path) && (!found || is != was) {
						t.Errorf("%s has changed", path)
					}
				}
				for path := range after {
					if _, found := before[path]; !derived(path) && !found {
						t.Errorf("%s is new", path)
					}
				}
			})
		})
	}
}

// derived tells whether a file is made again from the metadata log each time that is opened.
func derived(path string) bool {
	return filepath.Dir(path) == metadataDir && (strings.HasSuffix(path, "index") || filepath.Base(path) == "partition.metadata")
}

const metadataDir = "/data/__cluster_metadata-0"

// damageMetadata changes a byte in the middle of the metadata log.
func damageMetadata(t *testing.T, fsys vfs.FS) {
	t.Helper()
	for path, content := range contents(t, fsys, metadataDir) {
		if filepath.Ext(path) != ".log" || len(content) == 0 {
			continue
		}
		damaged := []byte(content)
		damaged[len(damaged)/3] ^= 0x40
		if err := vfs.ReplaceFile(fsys, metadataDir, filepath.Base(path), damaged); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatal("there is no metadata to be damaged")
}
