package httpserver

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/clientsec"
)

// A Caller is the sender of a request, whom the brokers have let in. A service that works on the
// cluster for a caller uses ClientOptions, so that the brokers apply the caller's ACLs and quotas. One
// that guards data of its own ties that to a Kafka resource and asks May.
type Caller struct {
	// Name is the user, or the subject of the token. It is for messages: the brokers may know the
	// caller by another claim.
	Name string

	key      string
	security *clientsec.Security
	options  []kgo.Opt
	expiry   time.Time
	rights   sync.Map // Resource to int32, a bit for each kmsg.ACLOperation
}

type callerKey struct{}

// CallerOf returns the caller of a request that has passed Authenticator.Require, and else nil.
func CallerOf(ctx context.Context) *Caller {
	caller, _ := ctx.Value(callerKey{}).(*Caller)
	return caller
}

// ClientOptions returns the options of a Kafka client that logs in as the caller.
func (c *Caller) ClientOptions() []kgo.Opt { return slices.Clip(c.options) }

// Key is equal for two callers of an Authenticator only if their credentials are. It does not reveal them.
func (c *Caller) Key() string { return c.key }

// Security returns the login that the brokers have accepted.
func (c *Caller) Security() *clientsec.Security { return c.security }

// A Resource is a topic or, as the zero value, the cluster.
type Resource struct {
	isTopic bool
	name    string
}

// Topic returns the resource of a topic that exists.
func Topic(name string) Resource { return Resource{true, name} }

// May reports whether the brokers allow the caller an operation. They tell that only to a caller who
// may describe the resource, and they match an ACL's host against the service's address.
func (c *Caller) May(ctx context.Context, operation kmsg.ACLOperation, r Resource) (bool, error) {
	rights, known := c.rights.Load(r)
	if !known {
		err := c.withClient(func(client *kgo.Client) (err error) {
			rights, err = r.rights(ctx, client)
			return err
		})
		if err != nil {
			return false, err
		}
		c.rights.Store(r, rights)
	}
	return rights.(int32)&(1<<operation) != 0, nil
}

func (c *Caller) withClient(do func(*kgo.Client) error) error {
	client, err := kgo.NewClient(append(c.ClientOptions(), kgo.ClientID("moldau-http"), kgo.DisableClientMetrics())...)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(client)
}

// ping sends a request that needs a login and no right.
func (c *Caller) ping(ctx context.Context) error {
	return c.withClient(func(client *kgo.Client) error {
		_, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, client)
		return err
	})
}

// rights returns the authorized operations of KIP-430.
func (r Resource) rights(ctx context.Context, client *kgo.Client) (int32, error) {
	if !r.isTopic {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return 0, err
		}
		return reportedRights(resp.ClusterAuthorizedOperations, resp.ErrorCode)
	}
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &r.name}}, IncludeTopicAuthorizedOperations: true}
	for {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return 0, err
		} else if len(resp.Topics) != 1 {
			return 0, fmt.Errorf("a broker described %d topics instead of one", len(resp.Topics))
		}
		rights, err := reportedRights(resp.Topics[0].AuthorizedOperations, resp.Topics[0].ErrorCode)
		if !kerr.IsRetriable(err) {
			return rights, err
		}
		select { // a new topic takes a moment to reach all brokers
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return 0, err
		}
	}
}

func reportedRights(rights int32, code int16) (int32, error) {
	switch err := kerr.ErrorForCode(code); {
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.ClusterAuthorizationFailed):
		return 0, nil
	case err != nil:
		return 0, err
	case rights == math.MinInt32:
		return 0, errors.New("the broker does not report authorized operations")
	}
	return rights, nil
}
