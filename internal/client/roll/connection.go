package roll

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// Dialer returns a client whose only seed is a broker that has just responded. It is safe for concurrent use.
type Dialer func(context.Context, ...kgo.Opt) (*kgo.Client, error)

// Connection is a Cluster that dials again after every failure, since each broker is restarted sooner
// or later. It belongs to one goroutine.
type Connection struct {
	Dial    Dialer
	Timeout time.Duration // of one call

	client *kgo.Client // nil until the next call
}

func (c *Connection) do(ctx context.Context, call func(context.Context, *kgo.Client) error) (err error) {
	if c.client == nil {
		if c.client, err = c.Dial(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if err = call(ctx, c.client); err != nil {
		c.Close()
	}
	return err
}

// Close ends the connections, until the next call.
func (c *Connection) Close() {
	if c.client != nil {
		c.client.Close()
		c.client = nil
	}
}

// Survey implements Cluster.
func (c *Connection) Survey(ctx context.Context) (s *admin.Survey, err error) {
	err = c.do(ctx, func(ctx context.Context, client *kgo.Client) error {
		s, err = admin.SurveyCluster(ctx, client, client.SeedBrokers()[0])
		return err
	})
	if err == nil && slices.ContainsFunc(s.Nodes, func(n admin.Node) bool { return n.Process == maintenance.Down }) {
		c.Close() // the node may have a new address
	}
	return s, err
}

// Hold implements Cluster.
func (c *Connection) Hold(ctx context.Context, node int32, on bool) error {
	return c.do(ctx, func(ctx context.Context, client *kgo.Client) error {
		return admin.SetMaintenance(ctx, client.SeedBrokers()[0], maintenance.Command{Nodes: []int32{node}, On: on, ForRoll: true})
	})
}

// CheckPeers implements Cluster.
func (c *Connection) CheckPeers(ctx context.Context, node int32) error {
	return c.do(ctx, func(ctx context.Context, client *kgo.Client) error {
		return admin.CheckPeers(ctx, client, client.SeedBrokers()[0], node)
	})
}

// ReturnLeaders implements Cluster.
func (c *Connection) ReturnLeaders(ctx context.Context, node int32) error {
	return c.do(ctx, func(ctx context.Context, client *kgo.Client) error {
		return admin.ReturnLeaders(ctx, client.SeedBrokers()[0], node)
	})
}
