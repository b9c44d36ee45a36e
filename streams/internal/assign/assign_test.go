package assign

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// cluster plays the members of a group. They report lag as the runtime does: a member without a
// task's state has its whole changelog to read.
type cluster struct {
	t         *testing.T
	tasks     []Task
	members   []Member
	standbys  int
	changelog int64 // records in each
	joined    int
}

const (
	smallState = 1000
	largeState = 50_000_000
)

func tasksOf(group string, partitions int, stateful bool) (tasks []Task) {
	for p := range partitions {
		tasks = append(tasks, Task{group, int32(p), stateful})
	}
	return tasks
}

func forSeeds(t *testing.T, changelog int64, test func(*cluster, *rand.Rand)) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		c := &cluster{t: t, standbys: rng.IntN(3), changelog: changelog}
		for g := range 1 + rng.IntN(4) {
			c.tasks = append(c.tasks, tasksOf(fmt.Sprint("g", g), 1+rng.IntN(12), rng.IntN(3) > 0)...)
		}
		c.join(1 + rng.IntN(6))
		if test(c, rng); t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func (c *cluster) join(n int) {
	for range n {
		c.joined++
		m := Member{ID: fmt.Sprint("m", c.joined), Lag: map[Task]int64{}}
		for _, task := range c.tasks {
			m.Lag[task] = c.changelog
		}
		c.members = append(c.members, m)
	}
}

func (c *cluster) kill(i int) Member {
	dead := c.members[i]
	c.members = slices.Delete(c.members, i, i+1)
	return dead
}

func (c *cluster) churn(rng *rand.Rand) {
	for n := rng.IntN(3); n > 0 && len(c.members) > 1; n-- {
		c.kill(rng.IntN(len(c.members)))
	}
	c.join(rng.IntN(3))
}

func (c *cluster) owners() map[Task]string {
	owners := map[Task]string{}
	for _, m := range c.members {
		for _, task := range m.Active {
			if other, ok := owners[task]; ok {
				c.t.Errorf("%v is active on %s and %s", task, other, m.ID)
			}
			owners[task] = m.ID
		}
	}
	return owners
}

// round rebalances once, after which every member catches up with what it was given.
func (c *cluster) round() (followUp bool) {
	before := c.owners()
	assignments, followUp := Assign(c.tasks, c.members, c.standbys)
	for i := range c.members {
		m := &c.members[i]
		m.Active, m.Standby = assignments[m.ID].Active, assignments[m.ID].Standby
		m.Generation++
		for _, task := range slices.Concat(m.Active, m.Standby) {
			m.Lag[task] = 0
		}
		for j, task := range m.Standby {
			if !task.Stateful || slices.Contains(m.Active, task) || slices.Contains(m.Standby[:j], task) {
				c.t.Errorf("%s has the needless standby %v", m.ID, task)
			}
		}
	}
	after := c.owners()
	for task, owner := range after {
		if previous, ok := before[task]; ok && previous != owner {
			c.t.Errorf("%v went to %s while %s owned it", task, owner, previous)
		}
	}
	if !followUp && len(after) != len(c.tasks) {
		c.t.Errorf("%d of %d tasks are assigned, without a follow-up", len(after), len(c.tasks))
	}
	return followUp
}

func (c *cluster) settle(rounds int) {
	for range rounds {
		if !c.round() {
			c.checkSettled()
			return
		}
	}
	c.t.Errorf("not settled after %d rounds", rounds)
}

func (c *cluster) checkSettled() {
	if !balanced(c.owners(), c.members) {
		c.t.Errorf("not balanced: %v", c.owners())
	}
	copies := map[Task]int{}
	again, followUp := Assign(c.tasks, c.members, c.standbys)
	for _, m := range c.members {
		for _, task := range m.Standby {
			copies[task]++
		}
		if followUp || !reflect.DeepEqual(again[m.ID], Assignment{m.Active, m.Standby}) {
			c.t.Errorf("a further round changes %s from %v, %v to %v", m.ID, m.Active, m.Standby, again[m.ID])
		}
	}
	for _, task := range c.tasks {
		if want := min(c.standbys, len(c.members)-1); task.Stateful && copies[task] != want {
			c.t.Errorf("%v has %d standbys, want %d", task, copies[task], want)
		}
	}
}

func balanced(owners map[Task]string, members []Member) bool {
	const overall = ""
	counts := map[string][]int{}
	for task, owner := range owners {
		for _, group := range []string{overall, task.Group} {
			if counts[group] == nil {
				counts[group] = make([]int, len(members))
			}
			counts[group][slices.IndexFunc(members, func(m Member) bool { return m.ID == owner })]++
		}
	}
	for _, n := range counts {
		if slices.Max(n)-slices.Min(n) > 1 {
			return false
		}
	}
	return true
}

func moves(before, after map[Task]string) (n int) {
	for task, owner := range before {
		if after[task] != owner {
			n++
		}
	}
	return n
}

func TestSmallStateSettlesInTwoRounds(t *testing.T) {
	forSeeds(t, smallState, func(c *cluster, rng *rand.Rand) {
		c.settle(1)
		for range 5 {
			c.churn(rng)
			c.settle(2)
		}
	})
}

func TestLargeStateMovesOnlyToWarmMembers(t *testing.T) {
	forSeeds(t, largeState, func(c *cluster, rng *rand.Rand) {
		c.settle(1)
		for range 5 {
			c.churn(rng)
			for round, followUp := 0, true; followUp; round++ {
				warm := map[Task][]string{}
				for _, m := range c.members {
					for task, lag := range m.Lag {
						if lag == 0 && task.Stateful {
							warm[task] = append(warm[task], m.ID)
						}
					}
				}
				followUp = c.round()
				for task, owner := range c.owners() {
					if len(warm[task]) > 0 && !slices.Contains(warm[task], owner) {
						t.Errorf("%v went to %s, though %v have its state", task, owner, warm[task])
					}
				}
				if round == 5 {
					t.Error("the warm-up does not end")
					return
				}
			}
			c.checkSettled()
		}
	})
}

func TestMovesAsFewTasksAsAnyBalancedAssignment(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		c := &cluster{t: t, changelog: smallState}
		c.tasks = slices.Concat(tasksOf("a", 1+rng.IntN(3), true), tasksOf("b", 1+rng.IntN(2), false), tasksOf("c", 1+rng.IntN(2), true))
		c.join(2 + rng.IntN(2))
		for _, task := range c.tasks {
			if m := rng.IntN(len(c.members) + 1); m < len(c.members) {
				c.members[m].Active = append(c.members[m].Active, task)
			}
		}
		before, fewest, trial := c.owners(), len(c.tasks), map[Task]string{}
		var try func([]Task)
		try = func(rest []Task) {
			if len(rest) == 0 {
				if moves(before, trial) < fewest && balanced(trial, c.members) {
					fewest = moves(before, trial)
				}
				return
			}
			for _, m := range c.members {
				trial[rest[0]] = m.ID
				try(rest[1:])
			}
		}
		try(c.tasks)
		if c.settle(2); moves(before, c.owners()) != fewest {
			t.Fatalf("seed %d: moved %d tasks, and %d are enough", seed, moves(before, c.owners()), fewest)
		}
	}
}

func TestTasksOfADeadMemberGoToTheirStandbysAtOnce(t *testing.T) {
	forSeeds(t, largeState, func(c *cluster, rng *rand.Rand) {
		c.join(1)
		c.standbys = 1
		c.settle(1)
		dead := c.kill(rng.IntN(len(c.members)))
		standbyOf := map[Task]string{}
		for _, m := range c.members {
			for _, task := range m.Standby {
				standbyOf[task] = m.ID
			}
		}
		c.round()
		for _, task := range dead.Active {
			if owner := c.owners()[task]; owner == "" || task.Stateful && owner != standbyOf[task] {
				t.Errorf("%v went to %q, and its standby is %q", task, owner, standbyOf[task])
			}
		}
	})
}

func TestRestartedMembersGetTheTasksWhoseStateTheyHave(t *testing.T) {
	forSeeds(t, smallState, func(c *cluster, rng *rand.Rand) {
		c.standbys = 0
		c.settle(1)
		had := map[string][]Task{}
		for i, m := range c.members {
			id := fmt.Sprint("restarted", rng.Uint64())
			c.members[i], had[id] = Member{ID: id, Lag: m.Lag}, m.Active
		}
		c.settle(1)
		for task, owner := range c.owners() {
			if task.Stateful && !slices.Contains(had[owner], task) {
				t.Errorf("%v went to a member without its state", task)
			}
		}
	})
}

func TestStandbysAreSpreadEvenly(t *testing.T) {
	c := &cluster{t: t, tasks: tasksOf("a", 12, true), standbys: 1, changelog: smallState}
	c.join(2)
	c.settle(1)
	c.join(2)
	c.settle(2)
	for _, m := range c.members {
		if len(m.Standby) != 3 {
			t.Errorf("%s has %d standbys, want 3", m.ID, len(m.Standby))
		}
	}
}

func TestOrderOfInputDoesNotMatter(t *testing.T) {
	forSeeds(t, smallState, func(c *cluster, rng *rand.Rand) {
		c.settle(1)
		c.churn(rng)
		want, _ := Assign(c.tasks, c.members, c.standbys)
		slices.Reverse(c.tasks)
		slices.Reverse(c.members)
		if got, _ := Assign(c.tasks, c.members, c.standbys); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestClaims(t *testing.T) {
	a, b, gone := Task{"g", 0, false}, Task{"g", 1, false}, Task{"old", 0, true}
	for name, tt := range map[string]struct {
		members []Member
		want    map[string]Assignment
	}{
		"the later generation wins": {
			[]Member{{ID: "x", Active: []Task{a}, Generation: 3}, {ID: "y", Active: []Task{a}, Generation: 4}},
			map[string]Assignment{"x": {Active: []Task{b}}, "y": {Active: []Task{a}}},
		},
		"the lower ID wins a tie": {
			[]Member{{ID: "y", Active: []Task{b}}, {ID: "x", Active: []Task{b}}},
			map[string]Assignment{"x": {Active: []Task{b}}, "y": {Active: []Task{a}}},
		},
		"unknown tasks are ignored": {
			[]Member{{ID: "x", Active: []Task{gone}, Standby: []Task{gone}, Lag: map[Task]int64{gone: 1}}},
			map[string]Assignment{"x": {Active: []Task{a, b}}},
		},
		"a claim holds if the task has become stateless": {
			[]Member{{ID: "x"}, {ID: "y", Active: []Task{{"g", 0, true}}}},
			map[string]Assignment{"x": {Active: []Task{b}}, "y": {Active: []Task{a}}},
		},
		"no members": {nil, map[string]Assignment{}},
	} {
		if got, followUp := Assign([]Task{a, b}, tt.members, 1); followUp || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %v, follow-up %v; want %v", name, got, followUp, tt.want)
		}
	}
}

func TestWarmUpLastsUntilTheStandbyIsNear(t *testing.T) {
	tasks := tasksOf("g", 2, true)
	owner := Member{ID: "old", Active: tasks}
	for lag, wantActive := range map[int64]int{acceptableStandbyLag + 1: 2, acceptableStandbyLag: 1} {
		next := Member{ID: "new", Standby: tasks[1:], Lag: map[Task]int64{tasks[1]: lag}}
		got, followUp := Assign(tasks, []Member{owner, next}, 0)
		want := map[string]Assignment{"old": {Active: tasks[:wantActive]}, "new": {Standby: tasks[1:]}}
		if !followUp || !reflect.DeepEqual(got, want) {
			t.Errorf("lag %d: got %v, follow-up %v; want %v", lag, got, followUp, want)
		}
	}
}

func BenchmarkAssign(b *testing.B) {
	c := &cluster{standbys: 1, changelog: smallState}
	for g := range 10 {
		c.tasks = append(c.tasks, tasksOf(fmt.Sprint("g", g), 256, true)...)
	}
	c.join(90)
	c.round()
	c.join(10)
	for b.Loop() {
		Assign(c.tasks, c.members, c.standbys)
	}
}
