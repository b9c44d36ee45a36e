package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/client/admin"
)

const (
	// flowConnectorsMax is how many connectors are asked for their topics, which takes a request each.
	// The others get edges only from their groups and producers.
	flowConnectorsMax  = 150
	connectParallelism = 8
)

// flowConnectors returns the connectors even if the topics of some cannot be read.
func (a *API) flowConnectors(ctx context.Context, c *call) ([]admin.FlowConnector, error) {
	ctx, cancel := admin.HalfTime(ctx)
	defer cancel()
	var listed admin.Connectors
	if err := a.connectGet(ctx, c, admin.ConnectorsPath, &listed); err != nil {
		return nil, fmt.Errorf("connectors are left out: %w", err)
	}
	connectors := make([]admin.FlowConnector, len(listed))
	var asking errgroup.Group
	asking.SetLimit(connectParallelism)
	for i, name := range slices.Sorted(maps.Keys(listed)) {
		status := listed[name].Status
		connectors[i] = admin.FlowConnector{Name: name, State: cmp.Or(status.State(), "UNASSIGNED"), Sink: status.Type == "sink"}
		if _, err := pathParts(name); err == nil && i < flowConnectorsMax {
			asking.Go(func() error {
				var used map[string]struct{ Topics []string }
				err := a.connectGet(ctx, c, "/connectors/"+url.PathEscape(name)+"/topics", &used)
				connectors[i].Topics = used[name].Topics
				return err
			})
		}
	}
	if err := asking.Wait(); err != nil {
		return connectors, fmt.Errorf("the topics of some connectors are left out: %w", err)
	}
	return connectors, nil
}
