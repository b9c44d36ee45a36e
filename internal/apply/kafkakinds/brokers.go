package kafkakinds

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// listBrokers returns the ids of the brokers, as the names of their configs.
func listBrokers(ctx context.Context, c *apply.Cluster) (up, down []string, err error) {
	members, err := admin.DescribeMembers(ctx, c.Broker)
	if err != nil {
		return nil, nil, err
	}
	for _, b := range members.Brokers {
		if id := strconv.Itoa(int(b.NodeID)); b.IsFenced {
			down = append(down, id)
		} else {
			up = append(up, id)
		}
	}
	if len(up) == 0 {
		return nil, nil, errors.New("no broker is up; see moldau cluster health")
	}
	return up, down, nil
}

// readPolicy returns the super users and the treatment of resources without rules.
func readPolicy(ctx context.Context, c *apply.Cluster) (acl.Policy, error) {
	up, _, err := listBrokers(ctx, c)
	if err != nil {
		return acl.Policy{}, err
	}
	id, err := strconv.Atoi(up[0])
	return admin.CautiousPolicy(ctx, c.Client, int32(id)), err
}

// mayAlterCluster is the Check of ACLs and users, whose requests cannot be only validated.
func mayAlterCluster(c *apply.Cluster) func(context.Context) error {
	return func(ctx context.Context) error {
		rights, err := admin.ClusterRights(ctx, c.Broker)
		if err == nil && rights.Lack(kmsg.ACLOperationAlter) {
			return admin.Explain(kerr.ClusterAuthorizationFailed, "changing ACLs or users needs Alter on the cluster")
		}
		return err
	}
}
