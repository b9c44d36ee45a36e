package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/connect/store"
)

// A claim is what a member says when it joins.
type claim struct {
	Version int `json:"version"`
	// Generation is that of the member's last assignment.
	Generation int32 `json:"generation"`
	// Tasks are those that the member was assigned or is still stopping.
	Tasks []store.ID `json:"tasks"`
}

// assign spreads tasks over members so that their counts differ by at most one, moving as few as it
// can. No task is assigned to one member while another claims it, unless both claim it.
func assign(tasks []store.ID, members map[string]claim) map[string][]store.ID {
	owners := ownersOf(members)
	kept := map[string][]store.ID{}
	var free []store.ID
	for _, task := range slices.SortedFunc(slices.Values(tasks), store.ID.Compare) {
		if owner, owned := owners[task]; owned {
			kept[owner] = append(kept[owner], task)
		} else {
			free = append(free, task)
		}
	}
	// The members that have the most get the larger quotas.
	order := slices.SortedFunc(maps.Keys(members), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(kept[b]), len(kept[a])), cmp.Compare(a, b))
	})
	quota := map[string]int{}
	for i, member := range order {
		quota[member] = (len(tasks) + len(order) - 1 - i) / len(order)
		for len(kept[member]) > quota[member] {
			kept[member] = withoutCommonest(kept[member])
		}
	}
	// A connector's tasks go to different members, so that they share its load.
	for _, task := range free {
		open := slices.DeleteFunc(slices.Clone(order), func(member string) bool { return len(kept[member]) >= quota[member] })
		member := slices.MinFunc(open, func(a, b string) int {
			return cmp.Or(cmp.Compare(count(kept[a], task.Connector), count(kept[b], task.Connector)), cmp.Compare(len(kept[a]), len(kept[b])))
		})
		kept[member] = append(kept[member], task)
	}
	return kept
}

// ownersOf returns who claims each task. Of two members, the one with the later assignment wins.
func ownersOf(members map[string]claim) map[store.ID]string {
	owners := map[store.ID]string{}
	for _, member := range slices.Sorted(maps.Keys(members)) {
		for _, task := range members[member].Tasks {
			if other, claimed := owners[task]; !claimed || members[member].Generation > members[other].Generation {
				owners[task] = member
			}
		}
	}
	return owners
}

func count(tasks []store.ID, connector string) (n int) {
	for _, task := range tasks {
		if task.Connector == connector {
			n++
		}
	}
	return n
}

// withoutCommonest removes the last task of the connector that has the most.
func withoutCommonest(tasks []store.ID) []store.ID {
	counts, last := map[string]int{}, 0
	for i, task := range tasks {
		if counts[task.Connector]++; counts[task.Connector] >= counts[tasks[last].Connector] {
			last = i
		}
	}
	return slices.Delete(tasks, last, last+1)
}
