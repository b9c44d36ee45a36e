package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// mover is the client of the commands that move replicas. Each method bounds its own requests by
// --timeout, because the commands themselves run for as long as the moves take.
type mover struct {
	*clientFlags
	client *kgo.Client
}

// moving runs do with a mover.
func (f *clientFlags) moving(ctx context.Context, do func(m *mover) error) error {
	client, err := f.dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(&mover{f, client})
}

func (m *mover) request(ctx context.Context, do func(context.Context, *kadm.Client) error) error {
	return m.administer(ctx, m.client, do)
}

// command sends a command to the balancer, and returns the moves that there are after it.
func (m *mover) command(ctx context.Context, cmd balance.Command) (moves []admin.Move, draining []int32, err error) {
	err = m.request(ctx, func(ctx context.Context, _ *kadm.Client) (err error) {
		moves, draining, err = admin.CommandBalancer(ctx, m.client, cmd, m.timeout)
		return err
	})
	return moves, draining, err
}

// list returns the unfinished moves that are in scope.
func (m *mover) list(ctx context.Context, inScope func(admin.Move) bool) (moves []admin.Move, err error) {
	err = m.request(ctx, func(ctx context.Context, _ *kadm.Client) (err error) {
		moves, err = admin.ListMoves(ctx, m.client, m.timeout)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("listing the moves: %w", err)
	}
	return keep(moves, inScope), nil
}

func keep(moves []admin.Move, inScope func(admin.Move) bool) []admin.Move {
	return slices.DeleteFunc(moves, func(m admin.Move) bool { return !inScope(m) })
}

// replicaList is prose.Nodes with a note of the replicas that a move is adding.
func replicaList(replicas, adding []int32) string {
	if len(adding) == 0 {
		return prose.Nodes(replicas)
	}
	return fmt.Sprintf("%s (adding %s)", prose.Nodes(replicas), prose.Nodes(adding))
}
