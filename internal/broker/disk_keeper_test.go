package broker

import (
	"context"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const dirThrottle = "replica.alter.log.dirs.io.max.bytes.per.second"

// smallDisks is three disks of about 24 MiB, of one broker or of three, with a topic t of 18 partitions.
type smallDisks struct {
	harness
	disks   [3]*vfs.Fault
	client  *kgo.Client
	hot     []int32 // the partitions that began on the second disk
	written int
}

// onSmallDisks runs a test in virtual time. One broker has /data, /second and /third.
func onSmallDisks(t *testing.T, brokers int, test func(*testing.T, *smallDisks)) {
	virtual.Always(t, func(t *testing.T) {
		s := &smallDisks{harness: newHarness(t, "log.retention.check.interval.ms", "1000")}
		s.Disposable = true // no reserve, so that the disks can be tiny
		for i := range s.disks {
			mem := vfs.NewMem()
			mem.SetCapacity(24<<20 + int64(i)<<12) // in memory, only their sizes tell them apart
			s.disks[i] = vfs.NewFault(mem)
		}
		for i := range brokers {
			s.AddNode(i+1, inproc.Combined).FS = s.disks[i]
		}
		if brokers == 1 {
			s.Nodes[0].FS = mounts{"/data": s.disks[0], "/second": s.disks[1], "/third": s.disks[2]}
			s.Nodes[0].Dir = "/data,/second,/third"
		}
		s.StartNodes(s.Nodes...)
		s.client = s.clientAt(s.Nodes[0].Addr, kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))
		if _, err := kadm.NewClient(s.client).CreateTopic(t.Context(), 18, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		b, _ := s.Nodes[brokers/2].Broker()
		for l := range b.store.All() {
			if brokers > 1 || l.DataDir() == "/second" {
				s.hot = append(s.hot, l.TopicPartition().Partition)
			}
		}
		test(t, s)
	})
}

// write sends 384 KiB a second to the hot partitions. No disk that has a replica may become full.
func (s *smallDisks) write(seconds int) {
	s.t.Helper()
	for range seconds {
		for _, p := range s.hot {
			s.written++
			s.client.Produce(s.t.Context(), &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, 64<<10)}, nil)
		}
		time.Sleep(time.Second)
		for _, d := range s.dirs() {
			if d.Replicas > 0 && d.FreeBytes < 1<<20 {
				s.t.Fatalf("a disk is full after %d records: %+v", s.written, s.dirs())
			}
		}
	}
}

func (s *smallDisks) dirs() []admin.DataDir {
	s.t.Helper()
	dirs, _, err := admin.ListDataDirs(s.t.Context(), s.client, s.client, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return dirs
}

func (s *smallDisks) set(name, value string, broker ...int32) {
	s.t.Helper()
	altered, err := kadm.NewClient(s.client).AlterBrokerConfigs(s.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, broker...)
	if err != nil || altered[0].Err != nil {
		s.t.Fatal(altered, err)
	}
}

// await waits for a state of the second disk.
func (s *smallDisks) await(what string, done func(admin.DataDir) bool) {
	s.t.Helper()
	wait.UntilState(s.t, what, func() (bool, any) {
		time.Sleep(time.Second)
		dirs := s.dirs()
		return done(dirs[1]), dirs
	})
}

func (s *smallDisks) awaitStuck(why string) {
	s.t.Helper()
	s.await(why, func(d admin.DataDir) bool { return strings.Contains(d.Stuck, why) })
}

func (s *smallDisks) awaitDrained() {
	s.t.Helper()
	s.await("drained", func(d admin.DataDir) bool { return d.State == admin.DirDrained })
}

// occupy gives a foreign file a size.
func (s *smallDisks) occupy(disk int, bytes int64) {
	s.t.Helper()
	f, err := s.disks[disk].OpenReadWrite("/foreign")
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	size, _ := f.Size()
	if bytes < size {
		err = f.Truncate(bytes)
	} else {
		_, err = f.WriteAt(make([]byte, bytes-size), size)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *smallDisks) readAll() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	reader := s.clientAt(s.Nodes[0].Addr, kgo.ConsumeTopics("t"))
	for read := 0; read != s.written; {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatalf("read %d of %d records: %v", read, s.written, err)
		}
		read += fetches.NumRecords()
	}
}

func TestWritesGoOnWhileOneOfThreeDisksFills(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		onSmallDisks(t, brokers, func(_ *testing.T, s *smallDisks) {
			s.write(128) // twice the disk
			s.readAll()
		})
	}
}

func TestReplicasLeaveADiskThatForeignFilesFill(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		onSmallDisks(t, brokers, func(_ *testing.T, s *smallDisks) {
			for second := range int64(47) {
				s.occupy(1, second<<19)
				s.write(1)
			}
			s.readAll()
		})
	}
}

func TestBalancerOffMovesNothingButForecasts(t *testing.T) {
	onSmallDisks(t, 1, func(t *testing.T, s *smallDisks) {
		s.set("balancer.enable", "false")
		s.write(24)
		d := s.dirs()[1]
		if left, _ := admin.FullIn(d.Forecast); d.Replicas != 6 || d.Stuck != "balancer.enable is false" || (left-40*time.Second).Abs() > 5*time.Second {
			t.Errorf("full in %v: %+v", left, d)
		}
		time.Sleep(2 * time.Minute)
		s.set("balancer.enable", "true")
		s.await("even disks", func(d admin.DataDir) bool { return d.Replicas == 2 })
		for _, d := range s.dirs() {
			if d.Forecast.Firm {
				t.Errorf("moves count as growth: %+v", d.Forecast)
			}
		}
	})
}

// Deleted segments stay on the disk for a while, and must not pass for a foreign file that grows.
func TestRetentionRaisesNoAlarm(t *testing.T) {
	onSmallDisks(t, 1, func(t *testing.T, s *smallDisks) {
		s.set("balancer.enable", "false")
		s.set("log.segment.bytes", "1048576")
		s.set("log.roll.ms", "1500")
		s.set("log.retention.bytes", "200000")
		s.set("log.segment.delete.delay.ms", "25000")
		for second := range 90 {
			s.write(1)
			if left, firm := admin.FullIn(s.dirs()[1].Forecast); firm {
				t.Fatalf("after %d s, the disk will be full in %v", second, left)
			}
		}
	})
}

func TestDrainSurvivesACrashAndFreesTheDirectory(t *testing.T) {
	onSmallDisks(t, 1, func(t *testing.T, s *smallDisks) {
		s.set("balancer.enable", "false")
		s.write(20)
		s.set(dirThrottle, "0")
		s.set(balance.DrainedDirsConfig, "/second", 1)
		s.awaitStuck("paused")
		s.set(balance.DrainedDirsConfig, "", 1)
		s.await("no moves", func(d admin.DataDir) bool { return len(d.Moves) == 0 && d.Replicas == 6 })

		s.set(dirThrottle, "300000") // less than is written
		s.set(balance.DrainedDirsConfig, "/second", 1)
		s.write(5)
		if d := s.dirs()[1]; d.Replicas < 4 || len(d.Moves) == 0 {
			t.Fatalf("the drain is not throttled: %+v", d)
		}
		s.Nodes[0].Crash()
		s.StartNodes(s.Nodes...)
		for !s.dirs()[1].Emptied() {
			s.write(1)
		}
		s.StopNodes(s.Nodes...)
		s.Nodes[0].Dir = "/data,/third"
		s.StartNodes(s.Nodes...)
		s.set(dirThrottle, "1", 1) // the leftover drained.log.dirs does not block other changes
		s.readAll()
	})
}

func TestDrainLeavesTheStandInsOfAnUnmountedDisk(t *testing.T) {
	onSmallDisks(t, 1, func(t *testing.T, s *smallDisks) {
		restartWith := func(second vfs.FS) {
			s.StopNodes(s.Nodes...)
			s.Nodes[0].FS = mounts{"/data": s.disks[0], "/second": second, "/third": s.disks[2]}
			s.StartNodes(s.Nodes...)
		}
		s.write(1)
		restartWith(vfs.NewMem())
		s.set(balance.DrainedDirsConfig, "/second", 1)
		s.awaitStuck("not mounted")
		b, _ := s.Nodes[0].Broker()
		if err := b.brokerRole.mover.Move(ids.TopicPartition{Topic: "t", Partition: s.hot[0]}, "/third"); err == nil {
			t.Error("an operator can move a stand-in")
		}
		time.Sleep(10 * time.Second)
		restartWith(s.disks[1])
		s.awaitDrained()
		s.readAll()
	})
}

func TestDrainOutlastsTargetsThatFillAndFail(t *testing.T) {
	onSmallDisks(t, 1, func(t *testing.T, s *smallDisks) {
		s.set("balancer.enable", "false")
		s.write(10)
		s.occupy(0, 22<<20)
		s.occupy(2, 22<<20)
		s.set(dirThrottle, "0")
		s.set(balance.DrainedDirsConfig, "/second", 1)
		s.awaitStuck("no room for 6 replicas")
		s.occupy(2, 0)
		s.awaitStuck("paused")
		s.occupy(2, 23<<20)
		s.set(dirThrottle, "100000000")
		s.awaitStuck("is nearly full")
		b, _ := s.Nodes[0].Broker()
		if slices.ContainsFunc(b.store.Dirs(), func(d log.DirInfo) bool { return d.Full }) {
			t.Error("the moves have filled their target")
		}

		s.occupy(2, 0)
		s.disks[2].Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: "*.log", Err: syscall.EIO})
		time.Sleep(time.Minute)
		s.awaitStuck("no room")
		s.occupy(0, 0)
		time.Sleep(time.Minute)
		s.awaitDrained()
		s.Nodes[0].Crash()
		s.StartNodes(s.Nodes...)
		s.readAll()
	})
}

func TestDrainEndsThoughRetentionOvertakesIt(t *testing.T) {
	onSmallDisks(t, 1, func(t *testing.T, s *smallDisks) {
		s.set("balancer.enable", "false")
		s.write(36)
		s.set(dirThrottle, "200000")
		s.set(balance.DrainedDirsConfig, "/second", 1)
		s.await("a partial copy", func(d admin.DataDir) bool {
			return slices.ContainsFunc(d.Moves, func(m balance.DirMove) bool { return m.BytesLeft < m.Bytes })
		})
		var below kadm.Offsets
		for _, p := range s.hot {
			below.AddOffset("t", p, 34, -1)
			s.written -= 34
		}
		if _, err := kadm.NewClient(s.client).DeleteRecords(t.Context(), below); err != nil {
			t.Fatal(err)
		}
		s.awaitDrained()
		s.readAll()
	})
}

func TestControllerSaysWhyItCannotRelieveADisk(t *testing.T) {
	onSmallDisks(t, 3, func(t *testing.T, s *smallDisks) {
		s.occupy(0, 22<<20)
		s.occupy(2, 22<<20)
		s.write(20)
		s.occupy(1, 12<<20)
		s.awaitStuck("no other broker has room for t-")

		// A move whose target goes down gets another one.
		s.set("balancer.throttle.bytes.per.second", "0")
		time.Sleep(2 * time.Minute)
		s.occupy(2, 0)
		time.Sleep(30 * time.Second)
		moves, err := admin.ListMoves(t.Context(), s.client, time.Minute)
		moves = slices.DeleteFunc(moves, func(m admin.Move) bool { return m.From[0] != 2 })
		if err != nil || len(moves) != 1 || moves[0].Reason != string(balance.OverLimit) {
			t.Fatalf("one move is enough, and there are %v: %v", moves, err)
		}
		s.StopNodes(s.Nodes[2])
		s.occupy(0, 0)
		time.Sleep(30 * time.Second)
		s.set("balancer.throttle.bytes.per.second", "-1")
		s.await("relief", func(d admin.DataDir) bool { return d.Replicas == 5 })
	})
}
