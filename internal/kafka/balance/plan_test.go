package balance

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const gib = 1 << 30

// brokers returns n active brokers, numbered from 0, round robin over the racks.
func brokers(n, racks int) []Broker {
	all := make([]Broker, n)
	for i := range all {
		all[i] = Broker{ID: ids.NodeID(i), Rack: fmt.Sprint(i % racks), FreeBytes: math.MaxInt64}
	}
	return all
}

// partitions returns n partitions in topics of the given size, round robin over the first brokers.
func partitions(n, perTopic, factor, brokers int, size func(i int) int64) []Partition {
	all := make([]Partition, n)
	for i := range all {
		all[i] = Partition{Name: ids.TopicPartition{Topic: fmt.Sprint(i / perTopic), Partition: int32(i % perTopic)}, Factor: factor, Bytes: size(i)}
		for j := range factor {
			all[i].Replicas = append(all[i].Replicas, ids.NodeID((i+j)%brokers))
		}
	}
	return all
}

func equalSize(int) int64 { return gib }

// outcome is a cluster after a plan.
type outcome struct {
	after                    Input
	replicas, leaders, bytes map[ids.NodeID]int64 // of the active brokers
	copies, copiedBytes      int64
}

func apply(t testing.TB, in Input) outcome {
	t.Helper()
	moves, err := Plan(in)
	if err != nil {
		t.Fatal(err)
	}
	o := outcome{after: in, replicas: map[ids.NodeID]int64{}}
	o.after.Partitions = slices.Clone(in.Partitions)
	for _, m := range moves {
		p := &o.after.Partitions[m.Partition]
		for _, id := range m.Target {
			if !slices.Contains(p.Replicas, id) {
				o.copies, o.copiedBytes = o.copies+1, o.copiedBytes+p.Bytes
			}
		}
		p.Replicas = m.Target
	}
	for _, b := range in.Brokers {
		if b.State == Active {
			o.replicas[b.ID] = 0
		}
	}
	o.leaders, o.bytes = maps.Clone(o.replicas), maps.Clone(o.replicas)
	for _, p := range o.after.Partitions {
		for i, id := range p.Replicas {
			if _, active := o.replicas[id]; active {
				o.replicas[id]++
				o.bytes[id] += p.Bytes
				o.leaders[id] += int64(1 - min(i, 1))
			}
		}
	}
	return o
}

func spread(counts map[ids.NodeID]int64) int64 {
	values := slices.Collect(maps.Values(counts))
	return slices.Max(values) - slices.Min(values)
}

func TestNewBrokersTakeTheirShareWithTheFewestMoves(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		old := 1 + rng.IntN(6)
		all, factor, n := old+1+rng.IntN(4), 1+rng.IntN(min(old, 3)), old*(1+rng.IntN(30))
		o := apply(t, Input{Brokers: brokers(all, 1), Partitions: partitions(n, 1+rng.IntN(20), factor, old, equalSize), Even: true})
		if spread(o.replicas) > 1 || spread(o.leaders) > 1 {
			t.Errorf("seed %d: replicas %v, leaders %v", seed, o.replicas, o.leaders)
		}
		// Each old broker may keep the mean, rounded up.
		mean, extra := n*factor/all, n*factor%all
		if least := int64(n*factor - old*mean - min(extra, old)); o.copies != least {
			t.Errorf("seed %d: %d copies, want %d", seed, o.copies, least)
		}
		if again, _ := Plan(o.after); len(again) > 0 {
			t.Errorf("seed %d: a second plan has %d moves", seed, len(again))
		}
	}
}

func TestTopicsSpreadToo(t *testing.T) {
	o := apply(t, Input{Brokers: brokers(4, 1), Partitions: partitions(120, 12, 3, 3, equalSize), Even: true})
	onNew := map[string]int{}
	for _, p := range o.after.Partitions {
		if slices.Contains(p.Replicas, 3) {
			onNew[p.Name.Topic]++
		}
	}
	for topic := range 10 {
		if n := onNew[fmt.Sprint(topic)]; n < 8 || n > 10 {
			t.Errorf("the new broker has %d replicas of topic %d, want about 9", n, topic)
		}
	}
}

func TestBytesBecomeEven(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		skewed := func(int) int64 { return int64(math.Exp(rng.NormFloat64()*1.2) * gib) }
		o := apply(t, Input{Brokers: brokers(6, 1), Partitions: partitions(400, 8, 2, 4, skewed), Even: true})
		var total int64
		for _, b := range o.bytes {
			total += b
		}
		if spread(o.replicas) > 1 || spread(o.bytes) > total/6/5 || o.copiedBytes > total/3*12/10 {
			t.Errorf("seed %d: replicas %v, bytes %v, %d of %d bytes copied", seed, o.replicas, o.bytes, o.copiedBytes, total)
		}
	}
}

func TestLargeReplicasAreExchangedForSmallOnes(t *testing.T) {
	allLargeOnOne := func(i int) int64 { return int64(1-i%2) * 10 * gib }
	o := apply(t, Input{Brokers: brokers(2, 1), Partitions: partitions(20, 1, 1, 2, allLargeOnOne), Even: true})
	if spread(o.bytes) != 0 || spread(o.replicas) != 0 || o.copiedBytes != 50*gib {
		t.Errorf("replicas %v, bytes %v, %d GiB copied", o.replicas, o.bytes, o.copiedBytes/gib)
	}
}

func racksOf(in Input, replicas []ids.NodeID) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		racks[in.Brokers[id].Rack] = true
	}
	return len(racks)
}

// Whatever the cluster looks like, a plan keeps these rules or is refused.
func TestRulesHoldInRandomClusters(t *testing.T) {
	planned := 0
	for seed := range uint64(1000) {
		rng := rand.New(rand.NewPCG(seed, 2))
		in := Input{Brokers: brokers(3+rng.IntN(7), 1+rng.IntN(4)), Even: rng.IntN(2) == 0}
		for i := range in.Brokers {
			b := &in.Brokers[i]
			b.State, b.FreeBytes, b.PreferLeaders = State(max(rng.IntN(10)-7, 0)), rng.Int64N(200*gib), b.Rack == "1"
		}
		in.Partitions = partitions(rng.IntN(60), 5, 1+rng.IntN(3), 3, func(int) int64 { return rng.Int64N(4 * gib) })
		for i := range in.Partitions {
			if p := &in.Partitions[i]; rng.IntN(5) == 0 {
				p.Pinned = true
			} else if rng.IntN(10) == 0 {
				p.Factor = 1 + rng.IntN(3)
			}
		}
		first, err := Plan(in)
		if err != nil {
			continue
		}
		planned++
		if second, _ := Plan(in); !reflect.DeepEqual(first, second) {
			t.Fatalf("seed %d: two plans differ", seed)
		}
		if problem := brokenRule(in, apply(t, in).after); problem != "" {
			t.Fatalf("seed %d: %s", seed, problem)
		}
	}
	if planned < 500 {
		t.Errorf("only %d clusters had a plan", planned)
	}
}

func brokenRule(in, out Input) string {
	added := map[ids.NodeID]int64{}
	for i, p := range out.Partitions {
		before := in.Partitions[i].Replicas
		forced := len(before) != p.Factor || slices.ContainsFunc(before, func(id ids.NodeID) bool { return in.Brokers[id].State == Leaving })
		switch {
		case len(slices.Compact(slices.Sorted(slices.Values(p.Replicas)))) != p.Factor || len(p.Replicas) != p.Factor:
			return fmt.Sprintf("%v are not %d brokers", p.Replicas, p.Factor)
		case !forced && (p.Pinned || !in.Even) && !slices.Equal(before, p.Replicas):
			return fmt.Sprintf("%v became %v without need", before, p.Replicas)
		case p.Factor >= len(before) && racksOf(in, p.Replicas) < racksOf(in, before):
			return fmt.Sprintf("%v became %v, in fewer racks", before, p.Replicas)
		}
		for _, b := range in.Brokers {
			had, has := slices.Contains(before, b.ID), slices.Contains(p.Replicas, b.ID)
			if has && b.State == Leaving || had != has && b.State == Down && p.Factor >= len(before) {
				return fmt.Sprintf("%v became %v, though broker %d is in state %d", before, p.Replicas, b.ID, b.State)
			}
			if has && !had {
				if added[b.ID] += p.Bytes; added[b.ID] > b.FreeBytes {
					return fmt.Sprintf("broker %d gets more than it has room for", b.ID)
				}
			}
		}
	}
	return ""
}

func TestANewRackGetsAReplicaOfEachPartition(t *testing.T) {
	in := Input{Brokers: brokers(4, 2), Partitions: partitions(30, 10, 3, 3, equalSize), Even: true}
	in.Brokers[3].Rack = "new"
	for _, p := range apply(t, in).after.Partitions {
		if racksOf(in, p.Replicas) != 3 {
			t.Fatalf("%v is on %v", p.Name, p.Replicas)
		}
	}
}

func TestLeadersGoToPreferredRacks(t *testing.T) {
	in := Input{Brokers: brokers(6, 3), Partitions: partitions(60, 10, 3, 6, equalSize), Even: true}
	in.Brokers[1].PreferLeaders, in.Brokers[4].PreferLeaders = true, true
	if o := apply(t, in); o.leaders[1] != 30 || o.leaders[4] != 30 || o.copies != 0 {
		t.Errorf("leaders %v, %d copies", o.leaders, o.copies)
	}
}

func TestLoweringTheFactorDropsTheLaggingReplica(t *testing.T) {
	in := Input{Brokers: brokers(3, 1), Partitions: partitions(1, 1, 3, 3, equalSize)}
	in.Partitions[0].Factor, in.Partitions[0].Lagging = 2, []ids.NodeID{1}
	if got := apply(t, in).after.Partitions[0].Replicas; !slices.Equal(got, []ids.NodeID{0, 2}) {
		t.Errorf("replicas are %v, want [0 2]", got)
	}
}

func TestDrainsThatAreRefused(t *testing.T) {
	for want, change := range map[error]func(*Input){
		ErrTooFewBrokers: func(in *Input) { in.Brokers[3].State = Down },
		ErrNoSpace:       func(in *Input) { in.Brokers[3].FreeBytes = 5 * gib },
		ErrTooFewRacks:   func(in *Input) { in.Brokers[3].Rack = "1" },
		nil:              func(in *Input) { in.Brokers[3].Rack, in.FewerRacks = "1", true },
	} {
		in := Input{Brokers: brokers(4, 3), Partitions: partitions(6, 6, 3, 3, equalSize)}
		in.Brokers[0].State = Leaving
		change(&in)
		if _, err := Plan(in); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// BenchmarkPlan plans 100,000 partitions of skewed sizes for 100 brokers in 5 racks, some of them
// new. It reports the bytes copied over the share of the new brokers, which no plan can go below.
func BenchmarkPlan(b *testing.B) {
	for _, old := range []int{95, 80, 50} {
		rng := rand.New(rand.NewPCG(0, 0))
		skewed := func(int) int64 { return int64(math.Exp(rng.NormFloat64()) * gib) }
		in := Input{Brokers: brokers(100, 5), Partitions: partitions(100_000, 50, 3, old, skewed), Even: true}
		b.Run(fmt.Sprint(old, "-to-100"), func(b *testing.B) {
			for b.Loop() {
				if _, err := Plan(in); err != nil {
					b.Fatal(err)
				}
			}
			o, total := apply(b, in), 0.0
			for _, bytes := range o.bytes {
				total += float64(bytes)
			}
			b.ReportMetric(float64(o.copiedBytes)/(total*float64(100-old)/100), "copied/least")
			b.ReportMetric(float64(spread(o.bytes))/(total/100), "bytes-spread")
			b.ReportMetric(float64(max(spread(o.replicas), spread(o.leaders))), "count-spread")
		})
	}
}

// BenchmarkPlanForOneRack adds ten brokers to one of three racks, so that most pairs of brokers can
// exchange nothing.
func BenchmarkPlanForOneRack(b *testing.B) {
	in := Input{Brokers: brokers(100, 3), Partitions: partitions(100_000, 4, 3, 90, equalSize), Even: true}
	for i := 90; i < len(in.Brokers); i++ {
		in.Brokers[i].Rack = in.Brokers[0].Rack
	}
	for b.Loop() {
		if _, err := Plan(in); err != nil {
			b.Fatal(err)
		}
	}
}

func TestTopicCountersFollowTheMoves(t *testing.T) {
	c := newCluster(Input{Brokers: brokers(9, 4), Partitions: partitions(200, 20, 3, 5, equalSize)})
	c.evenCounts()
	for i := range c.partitions {
		counted := c.partitions[i].topic
		plain := topic{partitions: counted.partitions}
		for _, b := range c.active {
			if got, want := counted.surplus(b, c.active[0]), plain.surplus(b, c.active[0]); got != want || counted.replicas == nil {
				t.Fatalf("broker %d has a surplus of %d by the counters %v, want %d", b.ID, got, counted.replicas, want)
			}
		}
	}
}
