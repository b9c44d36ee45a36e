package balance

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const gigabyte = 1 << 30

func testDisk(broker int, total, used int64) Disk {
	return Disk{Broker: ids.NodeID(broker), Total: total, Free: total - used, Horizon: time.Hour, UsedMax: total / 10 * 8, KeepFree: total / 10}
}

// diskWorld carries out plans, a few moves at a time.
type diskWorld struct {
	DiskInput             // Disks have only foreign files
	flying    map[int]int // targets, by replica
}

func randomDiskWorld(rng *rand.Rand) *diskWorld {
	w := &diskWorld{flying: map[int]int{}}
	w.Across = rng.IntN(2) == 0
	w.Relieve, w.Even, w.Racks = true, !w.Across, map[ids.NodeID]string{}
	for i := range 2 + rng.IntN(5) {
		total := (20 + rng.Int64N(200)) * gigabyte
		d := testDisk(0, total, rng.Int64N(total)*rng.Int64N(2))
		d.Closed = rng.IntN(8) == 0
		if w.Across {
			d.Broker = ids.NodeID(i)
			w.Racks[d.Broker] = string(rune('a' + rng.IntN(3)))
		}
		w.Disks = append(w.Disks, d)
	}
	for partition := range int32(rng.IntN(60)) {
		r := DiskReplica{Name: ids.TopicPartition{Topic: "t", Partition: partition}, Pinned: w.Across && rng.IntN(10) == 0}
		r.Bytes = rng.Int64N(30*gigabyte) >> rng.IntN(6)
		r.Growth = float64(rng.IntN(8<<20) * (rng.IntN(4) / 3))
		copies := 1
		if w.Across {
			copies += rng.IntN(2)
		}
		for _, r.Disk = range rng.Perm(len(w.Disks))[:copies] {
			r.Drained = !w.Across && w.Disks[r.Disk].Closed
			if w.disks()[r.Disk].Free > r.Bytes {
				w.Replicas = append(w.Replicas, r)
			}
		}
	}
	return w
}

func (w *diskWorld) disks() []Disk {
	disks := slices.Clone(w.Disks)
	for i, r := range w.Replicas {
		disks[r.Disk].Free -= r.Bytes
		disks[r.Disk].Growth += r.Growth
		if to, ok := w.flying[i]; ok {
			disks[r.Disk] = disks[r.Disk].Losing(r.Load)
			disks[to].Free -= r.Bytes / 3
			disks[to] = disks[to].Gaining(r.Load, r.Bytes/3)
		}
	}
	return disks
}

// plan returns a plan whose indexes are those of w.Replicas.
func (w *diskWorld) plan() DiskPlan {
	in := w.DiskInput
	in.Disks, in.Replicas = w.disks(), nil
	var index []int
	for i, r := range w.Replicas {
		busy := false
		for j, other := range w.Replicas {
			if other.Name != r.Name {
				continue
			}
			_, flying := w.flying[j]
			busy = busy || flying
			if j != i {
				r.Others = append(r.Others, w.Disks[other.Disk].Broker)
			}
		}
		if !busy {
			in.Replicas = append(in.Replicas, r)
			index = append(index, i)
		}
	}
	plan := PlanDisks(in)
	for i := range plan.Moves {
		plan.Moves[i].Replica = index[plan.Moves[i].Replica]
	}
	return plan
}

// spread returns on how many disks and in how many racks a partition will be.
func (w *diskWorld) spread(name ids.TopicPartition) (int, int) {
	disks, racks := map[int]bool{}, map[string]bool{}
	for i, r := range w.Replicas {
		if to, ok := w.flying[i]; ok {
			r.Disk = to
		}
		if r.Name == name {
			disks[r.Disk], racks[w.Racks[w.Disks[r.Disk].Broker]] = true, true
		}
	}
	return len(disks), len(racks)
}

// start begins a move, and returns what is wrong with it.
func (w *diskWorld) start(m DiskMove) string {
	r := w.Replicas[m.Replica]
	disks, racks := w.spread(r.Name)
	w.flying[m.Replica] = m.To
	disksAfter, racksAfter := w.spread(r.Name)
	free := w.Disks[m.To].Free
	for i, other := range w.Replicas {
		if to, ok := w.flying[i]; other.Disk == m.To || ok && to == m.To {
			free -= other.Bytes
		}
	}
	switch {
	case free < w.Disks[m.To].KeepFree:
		return "fills its target"
	case disksAfter < disks || racksAfter < racks:
		return "spreads the partition worse"
	case r.Pinned || w.Disks[m.To].Closed:
		return "is forbidden"
	case (m.Reason == OverLimit || m.Reason == Uneven) && w.disks()[m.To].Pressed():
		return "presses its target"
	}
	return ""
}

func TestDiskPlansConverge(t *testing.T) {
	reasons := map[Reason]int{}
	var moves, returns int
	for seed := range uint64(1000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := randomDiskWorld(rng)
		left := map[[2]int]int{} // how often a replica has left a disk
		plan := w.plan()
		for ; len(plan.Moves)+len(w.flying) > 0; plan = w.plan() {
			for _, m := range plan.Moves {
				if wrong := w.start(m); wrong != "" {
					t.Fatalf("seed %d: %+v %s", seed, m, wrong)
				}
				if left[[2]int{m.Replica, m.To}] > 1 {
					t.Fatalf("seed %d: %+v goes back and forth", seed, m)
				}
				left[[2]int{m.Replica, w.Replicas[m.Replica].Disk}]++
				returns += left[[2]int{m.Replica, m.To}]
				reasons[m.Reason]++
				moves++
			}
			for i := range w.Replicas {
				if to, ok := w.flying[i]; ok && rng.IntN(2) == 0 {
					r := &w.Replicas[i]
					r.Disk, r.Drained, r.Resting = to, false, true
					delete(w.flying, i)
				}
			}
		}
		for i, d := range w.disks() {
			if d.Pressed() != (plan.Stuck[i] != "") {
				t.Fatalf("seed %d: disk %+v ends with the explanation %q", seed, d, plan.Stuck[i])
			}
		}
	}
	// A replica may return once, to a disk that later moves have relieved.
	if len(reasons) != 4 || returns*100 > moves {
		t.Errorf("%d of %d moves return to a disk; the reasons are %v", returns, moves, reasons)
	}
}

func TestDiskPlans(t *testing.T) {
	for name, c := range map[string]struct {
		change func(in *DiskInput)
		moves  []DiskMove
		stuck  string
	}{
		"the smallest that is enough": {change: func(*DiskInput) {}, moves: []DiskMove{{1, 1, OverLimit}}},
		"switched off":                {change: func(in *DiskInput) { in.Relieve = false }},
		"enough is leaving":           {change: func(in *DiskInput) { in.Disks[0].Freeing = 6 * gigabyte }},
		"too much is arriving":        {change: func(in *DiskInput) { in.Disks[1].Arriving = 165 * gigabyte }, stuck: "has room for t-0 (40.0 GiB)"},
		"one file system":             {change: func(in *DiskInput) { in.Disks[1] = testDisk(2, 100*gigabyte, 85*gigabyte) }, stuck: "has room"},
		"only foreign files":          {change: func(in *DiskInput) { in.Replicas = []DiskReplica{{}} }, stuck: "too small"},
		"larger than any room": {change: func(in *DiskInput) {
			in.Replicas = in.Replicas[:1]
			in.Disks[1] = testDisk(2, 30*gigabyte, 0)
		}, stuck: "has room for t-0 (40.0 GiB)"},
		"by rate": {change: func(in *DiskInput) {
			in.Disks[0].Free = 45 * gigabyte
			in.Disks[0].Growth, in.Replicas[0].Growth = 20<<20, 20<<20
		}, moves: []DiskMove{{0, 1, Filling}}},
		"an empty replica flees from foreign files": {change: func(in *DiskInput) {
			in.Disks[0].Growth = 100 << 20
			in.Replicas = []DiskReplica{{}}
		}, moves: []DiskMove{{0, 1, Filling}}, stuck: "no replica is left"},
		"even by share": {change: func(in *DiskInput) {
			in.Even = true
			in.Disks[0].Free, in.Disks[1].Free = 45*gigabyte, 120*gigabyte
		}, moves: []DiskMove{{1, 1, Uneven}}},
		"a drain within one disk": {change: func(in *DiskInput) {
			in.Disks = []Disk{testDisk(1, 100*gigabyte, 50*gigabyte)}
			in.Replicas[0].Drained, in.Replicas[1].Drained = true, true
		}, moves: []DiskMove{{0, 0, Drained}, {1, 0, Drained}}},
	} {
		in := DiskInput{Relieve: true, Disks: []Disk{testDisk(1, 100*gigabyte, 85*gigabyte), testDisk(2, 200*gigabyte, 10*gigabyte)}}
		for i, size := range []int64{40, 10} {
			in.Replicas = append(in.Replicas, DiskReplica{Name: ids.TopicPartition{Topic: "t", Partition: int32(i)}, Load: Load{Bytes: size * gigabyte}})
		}
		c.change(&in)
		plan := PlanDisks(in)
		if why := plan.Stuck[0]; !slices.Equal(plan.Moves, c.moves) || !strings.Contains(why, c.stuck) || (why == "") != (c.stuck == "") {
			t.Errorf("%s: moves %v, stuck %q", name, plan.Moves, why)
		}
	}
}
