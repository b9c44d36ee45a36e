package runtime

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// build makes a batch of one record per pair of key and value; an empty value is a tombstone.
func build(codec record.Codec, timestamp int64, pairs ...string) record.Batch {
	b := record.NewBuilder()
	for i := 0; i < len(pairs); i += 2 {
		value := []byte(pairs[i+1])
		if len(value) == 0 {
			value = nil
		}
		b.Append(timestamp+int64(i/2), []byte(pairs[i]), value)
	}
	batch, err := b.Build(codec)
	if err != nil {
		panic(err)
	}
	return batch
}

// TestLoad: everything is replayed in order and with its timestamp, however it is stored.
func TestLoad(t *testing.T) {
	f := newFixture(t, 1, partition.DurabilityOS)
	p := f.partitions[0]
	appendTo(t, p, build(record.None, 100, "gone", "1", "gone too", "1", "a", "1"))
	appendTo(t, p, build(record.Zstd, 200, "b", strings.Repeat("b", 1<<20), "a", "2"))
	appendTo(t, p, build(record.LZ4, 300, "a", "", "c", "3"))
	appendTo(t, p, record.EndTxnMarker{ProducerID: 1, Commit: true}.Build(400))
	appendTo(t, p, build(record.None, 500, "d", strings.Repeat("d", loadBytes), "e", "5"))
	appendTo(t, p, build(record.Gzip, 600, "f", strings.Repeat("f", 1000)))
	if _, err := p.DeleteRecords(2); err != nil {
		t.Fatal(err)
	}
	f.elect(0, 1)
	f.want(t, put{"g", "7"}, "ok")
	want := []string{
		"a=1 at 102", "b=bbbbbbbbbb at 200", "a=2 at 201", "a deleted at 300", "c=3 at 301",
		"d=dddddddddd at 500", "e=5 at 501", "f=ffffffffff at 600",
	}
	k := f.shard(0)
	if got := k.replayed[:len(k.replayed)-1]; !slices.Equal(got, want) {
		t.Errorf("replayed %q, want %q", got, want)
	}
	if _, there := k.values["a"]; there || len(k.values["b"]) != 1<<20 || k.values["f"] != strings.Repeat("f", 1000) {
		t.Error("the values are others")
	}
	f.Stop() // so that the line is there
	f.wantLogged(t, "level=INFO", "loaded partition", "partition=__t-0 epoch=1 records=8 bytes=")
}

// TestLoadedShardKeepsWhatItWasGiven: keys and values are not views of a buffer that is used again.
func TestLoadedShardKeepsWhatItWasGiven(t *testing.T) {
	f := newFixture(t, 1, partition.DurabilityAuto)
	const batches = 500 // of which the uncompressed ones alone are more than is read at a time
	for i := range batches {
		appendTo(t, f.partitions[0], build(record.Codec(i%5), 1, fmt.Sprint("key ", i), strings.Repeat(fmt.Sprint(i%10), 10_000)))
	}
	kept := &keeper{kv: kv{loaded: make(chan struct{})}}
	f.cfg.NewShard = func(int32, func() int) Shard { return kept }
	f.Elected(0, 0)
	<-kept.loaded
	if len(kept.keys) != batches {
		t.Fatalf("%d records", len(kept.keys))
	}
	for i := range batches {
		if string(kept.keys[i]) != fmt.Sprint("key ", i) || string(kept.values[i]) != strings.Repeat(fmt.Sprint(i%10), 10_000) {
			t.Fatalf("record %d is %q with a value of %d bytes, %.10q", i, kept.keys[i], len(kept.values[i]), kept.values[i])
		}
	}
}

func TestOwned(t *testing.T) {
	for _, tc := range []struct{ key, value []byte }{
		{nil, nil}, {[]byte{}, nil}, {nil, []byte{}}, {[]byte("k"), nil}, {nil, []byte("v")}, {[]byte("k"), []byte("v")},
	} {
		k, v := cloneKeyValue(tc.key, tc.value)
		if string(k) != string(tc.key) || string(v) != string(tc.value) || (k == nil) != (tc.key == nil) || (v == nil) != (tc.value == nil) {
			t.Errorf("%v, %v became %v, %v", tc.key, tc.value, k, v)
		}
		if longer := append(k, 'x'); string(v) != string(tc.value) || len(longer) == 0 {
			t.Errorf("a longer key overwrites the value: %q", v)
		}
	}
}

// openStore opens the logs in /kafka. Like a broker's, they stay online if they are damaged.
func (f *fixture) openStore(t *testing.T) *log.Store {
	t.Helper()
	s, err := log.OpenStore(context.Background(), log.StoreConfig{
		FS: f.fs, Dirs: []string{"/kafka"}, ClusterID: "c", Logger: slog.New(slog.DiscardHandler),
		Config:   func(string) log.Config { return log.DefaultConfig() },
		OnDamage: func(ids.TopicPartition, error) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestLoadOfALogThatEndsInAGap: Kafka's cleaner leaves nothing of the last batches before an active segment that is empty.
func TestLoadOfALogThatEndsInAGap(t *testing.T) {
	f := newFixture(t, 1, partition.DurabilityAuto)
	tp, id := ids.TopicPartition{Topic: "__t"}, ids.NewUUID()
	s := f.openStore(t)
	l, err := s.Create(tp, id, log.DefaultConfig())
	if err == nil {
		_, err = l.AppendAsLeader(build(record.None, 1, "a", "1"), 0)
	}
	if err = errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	active, err := f.fs.Create("/kafka/__t-0/00000000000000000009.log")
	if err == nil {
		err = active.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	s = f.openStore(t)
	t.Cleanup(func() { s.Close() })
	f.partitions[0] = partition.New(id, self, s.Log(tp), policyOf(partition.DurabilityAuto))
	f.partitions[0].SetState(alone(0))
	f.Elected(0, 0)
	f.background.Wait()
	f.want(t, get{"a"}, "1")
	f.want(t, put{"a", "2"}, "ok")
	if end := s.Log(tp).EndOffset(); end != 10 {
		t.Errorf("the log ends at %d", end)
	}
	f.Stop() // before the log is closed
}

func TestRequestWhileLoading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		gate := make(chan struct{})
		f.prepare = func(*kv) { <-gate }
		f.Elected(0, 0)
		wantError(t, f.send(0, get{"a"}), kerr.CoordinatorLoadInProgress)
		f.NotifyAll(note{"n"})
		close(gate)
		synctest.Wait()
		f.want(t, get{"n"}, "noted") // what every shard is told waits
	})
}

// TestLoadedEffects: what the shard wants when it is loaded is done before the first request.
func TestLoadedEffects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		f.prepare = func(k *kv) {
			k.onLoaded = func() Effects { return Effects{Records: []Record{{[]byte("a"), []byte("loaded")}}} }
		}
		f.Elected(0, 0)
		synctest.Wait()
		f.want(t, get{"a"}, "loaded")
	})
}

// TestUncommittedWhenLoaded: replies wait for what was loaded, too.
func TestUncommittedWhenLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityFsync)
		unstall := f.stall()
		defer unstall()
		appendTo(t, f.partitions[0], build(record.None, 1, "a", "1"))
		f.Elected(0, 0)
		synctest.Wait()
		read := f.send(0, get{"a"})
		synctest.Wait()
		if read.ended() {
			t.Fatal("told what is not committed")
		}
		unstall()
		if <-read.done; read.response != "1" {
			t.Fatal(read.response, read.err)
		}
	})
}

func TestResignedWhileLoading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		for range 5 {
			appendTo(t, f.partitions[0], build(record.None, 1, "a", "1"))
		}
		gate := make(chan struct{})
		f.prepare = func(k *kv) {
			k.onReplay = func() error {
				<-gate
				return nil
			}
		}
		f.Elected(0, 0)
		synctest.Wait()
		f.Resigned(0)
		wantError(t, f.send(0, get{"a"}), kerr.NotCoordinator)
		close(gate)
		synctest.Wait()
		if k := f.shard(0); len(k.replayed) != 1 || isClosed(k.loaded) {
			t.Fatalf("the load went on: %q", k.replayed)
		}
		if strings.Contains(f.logged.String(), "loaded") {
			t.Fatal(f.logged.String())
		}
	})
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestUnreadablePartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		appendTo(t, f.partitions[0], build(record.None, 1, "a", "1"))
		f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "*.log", Err: syscall.EIO})
		f.Elected(0, 0)
		synctest.Wait()
		wantError(t, f.send(0, get{"a"}), kerr.NotCoordinator)
		f.wantLogged(t, "level=ERROR", "failed to load partition; its requests are rejected until the next leader election", "partition=__t-0", "input/output error")
	})
}

// TestNoDescriptorToLoadWith: a partition that cannot be read for now is loaded again, and nobody has to elect it for that.
func TestNoDescriptorToLoadWith(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		appendTo(t, f.partitions[0], build(record.None, 1, "a", "1"))
		none := f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "*.log", Err: syscall.EMFILE})
		f.Elected(0, 0)
		time.Sleep(10 * time.Second)
		wantError(t, f.send(0, get{"a"}), kerr.CoordinatorLoadInProgress)
		none.Remove()
		time.Sleep(10 * time.Second)
		f.want(t, get{"a"}, "1")
	})
}

// place identifies one byte of a batch.
type place struct{ batch, at int }

// reopened fills partition 0 with batches for k0, k1 and so on, corrupts the given bytes, and
// reopens the log. Every batch has an index entry.
func (f *fixture) reopened(t *testing.T, batches int, damaged ...place) {
	t.Helper()
	tp, id := ids.TopicPartition{Topic: "__t"}, ids.NewUUID()
	s := f.openStore(t)
	l, err := s.Create(tp, id, log.DefaultConfig())
	size := 0
	for i := 0; i < batches && err == nil; i++ {
		b := build(record.None, 1, fmt.Sprint("k", i), "here", "filler", strings.Repeat("x", 5000))
		size = len(b)
		_, err = l.AppendAsLeader(b, 0)
	}
	if err = errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	name := "/kafka/__t-0/00000000000000000000.log"
	content, err := vfs.ReadFile(f.fs, name, 1<<20)
	for _, d := range damaged {
		content[d.batch*size+d.at] ^= 0x40
	}
	if err = errors.Join(err, vfs.ReplaceFile(f.fs, filepath.Dir(name), filepath.Base(name), content)); err != nil {
		t.Fatal(err)
	}
	s = f.openStore(t)
	t.Cleanup(func() { s.Close() })
	t.Cleanup(f.Stop) // before the log is closed
	f.partitions[0] = partition.New(id, self, s.Log(tp), policyOf(partition.DurabilityAuto))
	f.partitions[0].SetState(alone(0))
}

// TestDamagedBatch: where nobody else has what is damaged, everything else is loaded after some tries.
func TestDamagedBatch(t *testing.T) {
	const length, offset, delta, value = 10, 6, 23, 90
	for _, tc := range []struct {
		name    string
		damaged []place
		lost    []int
		told    int // of two records each
	}{
		{"a record", []place{{2, value}}, []int{2}, 2},
		{"the first and the last", []place{{0, value}, {5, value}}, []int{0, 5}, 4},
		{"neighbours", []place{{2, value}, {3, value}, {4, value}}, []int{2, 3, 4}, 6},
		{"a length", []place{{2, length}}, []int{2}, 3},
		{"an offset", []place{{2, offset}}, []int{2}, 3},
		{"a last offset", []place{{2, delta}}, []int{2}, 3},
		{"everything", []place{{0, value}, {1, value}, {2, value}, {3, value}, {4, value}, {5, value}}, []int{0, 1, 2, 3, 4, 5}, 12},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, 1, partition.DurabilityAuto)
				f.reopened(t, 6, tc.damaged...)
				f.Elected(0, 0)
				synctest.Wait()
				wantError(t, f.send(0, get{"k0"}), kerr.CoordinatorLoadInProgress)
				time.Sleep(time.Minute)
				for i := range 6 {
					want := "here"
					if slices.Contains(tc.lost, i) {
						want = ""
					}
					f.want(t, get{fmt.Sprint("k", i)}, want)
				}
				f.want(t, put{"k", "new"}, "ok")
				f.wantLogged(t, "level=ERROR", "skipped corrupt records", fmt.Sprint("at_most=", tc.told), "Values are lost")
			})
		})
	}
}

// TestDamagedBatchThatOthersHave: who may lead with it is waited for, and once nobody may, for who may get in sync.
func TestDamagedBatchThatOthersHave(t *testing.T) {
	others := []ids.NodeID{self, self + 1}
	for _, tc := range []struct {
		name  string
		state func(*partition.State)
	}{
		{"in sync", func(s *partition.State) { s.ISR = others }},
		{"eligible", func(s *partition.State) { s.ELR = others[1:] }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, 1, partition.DurabilityOS)
				f.reopened(t, 2, place{0, 90})
				s := alone(1)
				s.Replicas = others
				lone := s
				lone.PartitionEpoch++
				tc.state(&s)
				f.partitions[0].SetState(s)
				f.Elected(0, 1)
				time.Sleep(time.Hour)
				wantError(t, f.send(0, get{"k1"}), kerr.CoordinatorLoadInProgress)
				f.partitions[0].SetState(lone)
				time.Sleep(2 * time.Minute)
				wantError(t, f.send(0, get{"k1"}), kerr.CoordinatorLoadInProgress)
				time.Sleep(time.Minute)
				f.want(t, get{"k1"}, "here")
			})
		})
	}
}

// TestDiskThatFailsForAWhile: nothing is left out that can be read again.
func TestDiskThatFailsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		f.reopened(t, 2)
		failing := f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "*.log", Err: syscall.EIO})
		f.Elected(0, 0)
		time.Sleep(time.Hour)
		wantError(t, f.send(0, get{"k0"}), kerr.CoordinatorLoadInProgress)
		f.wantLogged(t, "level=WARN", "suggests a disk failure", "from a backup")
		failing.Remove()
		time.Sleep(time.Minute)
		f.want(t, get{"k0"}, "here")
		f.want(t, get{"k1"}, "here")
	})
}

// TestBadSectorAtTheEnd: what can be read before it is loaded.
func TestBadSectorAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		f.reopened(t, 6)
		f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "*.log", Err: syscall.EIO, From: 30_000}) // in the sixth batch
		f.Elected(0, 0)
		time.Sleep(time.Minute)
		wantError(t, f.send(0, get{"k0"}), kerr.CoordinatorLoadInProgress)
		time.Sleep(2 * time.Minute)
		for i := range 5 {
			f.want(t, get{fmt.Sprint("k", i)}, "here")
		}
		f.want(t, get{"k5"}, "")
		f.want(t, put{"k", "new"}, "ok")
		f.wantLogged(t, "level=ERROR", "skipped corrupt records", "at_most=2", "input/output error")
	})
}

// TestBatchThatWasWrittenDamaged: there is no better one anywhere.
func TestBatchThatWasWrittenDamaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		b := build(record.None, 1, "a", "1")
		binary.BigEndian.PutUint32(b[57:], 2) // the count of records
		binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
		appendTo(t, f.partitions[0], b)
		appendTo(t, f.partitions[0], build(record.None, 1, "b", "1"))
		f.Elected(0, 0)
		synctest.Wait()
		f.want(t, get{"b"}, "1")
		f.wantLogged(t, "level=ERROR", "skipped invalid records", "count=1", "record 1 of 2")
	})
}

// TestDamagedBatchHasAnotherLead: a replica with a damaged batch goes offline, for the controller to elect another.
func TestDamagedBatchHasAnotherLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityOS)
		b := build(record.None, 1, "a", "1")
		b[len(b)-2] ^= 1
		appendTo(t, f.partitions[0], b)
		s := alone(1)
		s.Replicas = []ids.NodeID{self, self + 1}
		s.ISR = s.Replicas
		f.partitions[0].SetState(s)
		f.Elected(0, 1)
		synctest.Wait()
		wantError(t, f.send(0, get{"a"}), kerr.NotCoordinator)
		if err := f.partitions[0].Log().Err(); !errors.Is(err, segment.ErrCorrupt) {
			t.Errorf("the log says %v", err)
		}
	})
}

// TestRefusedRecords: a record that the shard refuses is left out; however many there are, the log line stays short.
func TestRefusedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityAuto)
		for i := range 100 {
			appendTo(t, f.partitions[0], build(record.None, 1, "a", fmt.Sprint(i)))
		}
		n := 0
		f.prepare = func(k *kv) {
			k.onReplay = func() error {
				if n++; n <= 99 {
					return errors.New("what is this")
				}
				return nil
			}
		}
		f.Elected(0, 0)
		synctest.Wait()
		f.want(t, get{"a"}, "99")
		f.wantLogged(t, "level=ERROR", "skipped invalid records", "count=99", "offset 0: what is this", "offset 2: what is this", "records=100")
		if strings.Contains(f.logged.String(), "offset 3") {
			t.Fatal(f.logged.String())
		}
	})
}

// keeper is a shard that retains the slices passed to it.
type keeper struct {
	kv
	keys, values [][]byte
}

func (k *keeper) Replay(key, value []byte, _ int64) error {
	k.keys, k.values = append(k.keys, key), append(k.values, value)
	return nil
}
