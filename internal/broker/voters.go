package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// voterPatience is how long a voter has to say what it supports: whoever raises a feature waits for it, and is told who did not.
const voterPatience = 3 * time.Second

// votersSupport asks the other voters of the quorum, all at once, what their releases support.
func (c *controllerRole) votersSupport(ctx context.Context) ([]controller.VoterFeatures, error) {
	quorum, err := c.quorum.Describe(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, voterPatience)
	defer cancel()
	var asked sync.WaitGroup
	out := make([]controller.VoterFeatures, 0, len(quorum.Voters))
	for _, v := range quorum.Voters {
		if v.Node == c.cfg.NodeID {
			continue
		}
		out = append(out, controller.VoterFeatures{Node: v.Node})
		answer := &out[len(out)-1]
		asked.Go(func() {
			var err error
			if answer.Features, err = c.supported(ctx, v.Node); err != nil {
				c.deps.Logger.Warn("a controller did not report its supported features", "controller", v.Node, "err", err)
			}
		})
	}
	asked.Wait()
	return out, nil
}

// isVoter implements controller.Deps.IsVoter.
func (c *controllerRole) isVoter(ctx context.Context, node ids.NodeID) (bool, error) {
	q, err := c.quorum.Describe(ctx)
	return slices.ContainsFunc(q.Voters, func(v quorum.Replica) bool { return v.Node == node }), err
}

// supported asks another controller which features it supports.
func (c *controllerRole) supported(ctx context.Context, node ids.NodeID) ([]metadata.FeatureRange, error) {
	versions, err := c.nodes.askVersions(ctx, node)
	if err != nil {
		return nil, err
	}
	ranges := make([]metadata.FeatureRange, len(versions.SupportedFeatures))
	for i, f := range versions.SupportedFeatures {
		ranges[i] = metadata.FeatureRange{Name: f.Name, Min: f.MinVersion, Max: f.MaxVersion}
	}
	return ranges, nil
}

// askVersions asks another controller about its release and its process.
func (n *nodes) askVersions(ctx context.Context, node ids.NodeID) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 4 // the first that tells of features whose lowest level is 0
	req.ClientSoftwareName, req.ClientSoftwareVersion = "moldau", "1"
	maintenance.ProcessField.Set(&req.UnknownTags, maintenance.Unknown)
	resp, err := n.requests.Request(ctx, node, req)
	if err != nil {
		return nil, err
	}
	versions := resp.(*kmsg.ApiVersionsResponse)
	return versions, kerr.ErrorForCode(versions.ErrorCode)
}
