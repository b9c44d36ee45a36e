package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/connect/store"
)

func tasksOf(counts ...int) (tasks []store.ID) {
	for connector, n := range counts {
		for i := range n {
			tasks = append(tasks, store.ID{Connector: fmt.Sprint("c", connector), Task: i})
		}
	}
	return tasks
}

// rebalance runs one generation, checks that no task changes hands in it, and returns how many were taken away.
func rebalance(t *testing.T, tasks []store.ID, members map[string]claim) (revoked int) {
	owners, assigned := ownersOf(members), assign(tasks, members)
	for member, c := range members {
		for _, task := range assigned[member] {
			if owner, owned := owners[task]; owned && owner != member {
				t.Fatalf("%v goes to %s while %s has it", task, member, owner)
			}
		}
		for _, task := range c.Tasks {
			if slices.Contains(tasks, task) && !slices.Contains(assigned[member], task) {
				revoked++
			}
		}
		members[member] = claim{Generation: c.Generation + 1, Tasks: assigned[member]}
	}
	return revoked
}

func TestAssignmentSettlesEvenlyInTwoGenerations(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	members := map[string]claim{"always": {}}
	for range 500 {
		if name := fmt.Sprint(rng.IntN(6)); rng.IntN(2) == 0 {
			delete(members, name)
		} else {
			members[name] = claim{}
		}
		tasks := tasksOf(rng.IntN(9), rng.IntN(3), 4)
		rebalance(t, tasks, members)
		if n := rebalance(t, tasks, members); n > 0 {
			t.Fatalf("the second generation has revoked %d tasks", n)
		}
		var all []store.ID
		var sizes []int
		for c := range maps.Values(members) {
			all, sizes = append(all, c.Tasks...), append(sizes, len(c.Tasks))
		}
		if slices.SortFunc(all, store.ID.Compare); !slices.Equal(all, tasks) || slices.Max(sizes)-slices.Min(sizes) > 1 {
			t.Fatalf("%v are assigned as %v", tasks, members)
		}
	}
}

func TestJoinerTakesOnlyItsShareFromEachConnector(t *testing.T) {
	tasks := tasksOf(4, 4)
	members := map[string]claim{"old": {Tasks: tasks}, "new": {}}
	if revoked := rebalance(t, tasks, members); revoked != 4 {
		t.Errorf("%d tasks move, want 4", revoked)
	}
	if rebalance(t, tasks, members); count(members["new"].Tasks, "c0") != 2 || count(members["new"].Tasks, "c1") != 2 {
		t.Errorf("the joiner has %v", members["new"].Tasks)
	}
}

func TestLaterAssignmentWinsADoubleClaim(t *testing.T) {
	tasks := tasksOf(1)
	got := assign(tasks, map[string]claim{"a": {Generation: 3, Tasks: tasks}, "b": {Generation: 4, Tasks: tasks}})
	if len(got["a"]) != 0 || len(got["b"]) != 1 {
		t.Errorf("got %v", got)
	}
}
