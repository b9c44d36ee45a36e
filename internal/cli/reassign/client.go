package reassign

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// A Client sends the requests of a command that moves replicas. Each method bounds its own requests
// by --timeout, because the command itself runs for as long as the moves take.
type Client struct {
	*remote.Brokers
	Kafka *kgo.Client
}

// WithClient connects to the brokers and runs do.
func WithClient(ctx context.Context, f *remote.Brokers, do func(m *Client) error) error {
	client, err := f.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(&Client{f, client})
}

// Request runs do with an admin client, for up to --timeout.
func (m *Client) Request(ctx context.Context, do func(context.Context, *kadm.Client) error) error {
	return m.Administer(ctx, m.Kafka, do)
}

// command sends a command to the balancer, and returns the moves that exist afterwards.
func (m *Client) command(ctx context.Context, cmd balance.Command) (moves []admin.Move, draining []int32, err error) {
	err = m.Request(ctx, func(ctx context.Context, _ *kadm.Client) (err error) {
		moves, draining, err = admin.CommandBalancer(ctx, m.Kafka, cmd, m.Timeout)
		return err
	})
	return moves, draining, err
}

// List returns the unfinished moves that are in scope.
func (m *Client) List(ctx context.Context, inScope func(admin.Move) bool) (moves []admin.Move, err error) {
	err = m.Request(ctx, func(ctx context.Context, _ *kadm.Client) (err error) {
		moves, err = admin.ListMoves(ctx, m.Kafka, m.Timeout)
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
