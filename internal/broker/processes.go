package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// processPatience is how long a controller has to say which process it runs.
const processPatience = time.Second

// controllerProcesses asks controllers on behalf of a client, which cannot reach them. It leaves out
// the nodes whose address is not known here.
func (n *nodes) controllerProcesses(ctx context.Context, controllers []int32) map[int32]maintenance.Process {
	ctx, cancel := context.WithTimeout(ctx, processPatience)
	defer cancel()
	known := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(controllers))), func(id int32) bool {
		return id < 0 || len(n.book.candidates(ids.NodeID(id))) == 0
	})
	answers := make([]maintenance.Process, len(known))
	var asking sync.WaitGroup
	for i, id := range known {
		asking.Go(func() { answers[i] = n.controllerProcess(ctx, ids.NodeID(id)) })
	}
	asking.Wait()
	processes := make(map[int32]maintenance.Process)
	for i, id := range known {
		processes[id] = answers[i]
	}
	return processes
}

func (n *nodes) controllerProcess(ctx context.Context, node ids.NodeID) maintenance.Process {
	versions, err := n.askVersions(ctx, node)
	if err != nil {
		return maintenance.Down
	}
	if process, _ := maintenance.ProcessField.Get(&versions.UnknownTags); process != nil {
		return *process
	}
	return maintenance.Unidentified
}
