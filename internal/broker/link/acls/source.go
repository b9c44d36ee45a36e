package acls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const allowEveryone = "allow.everyone.if.no.acl.found"

var (
	errNoAuthorizer = errors.New("the source has no authorizer")
	errNoRight      = errors.New("the link's user lacks the Describe right for the source's cluster, which reading ACLs needs; " +
		"grant it there, or leave ACLs out of the link")
)

// A sourceRule is an ACL of the source.
type sourceRule struct {
	acl.Rule
	origins string // see linkapi.OriginsField; it begins with the source
	echo    bool   // a link has brought it there from this cluster
}

// readSource returns the source's ACLs.
func (f *Follower) readSource(ctx context.Context) (rules []sourceRule, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType = kmsg.ACLResourceTypeAny
	req.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	req.Operation = kmsg.ACLOperationAny
	req.PermissionType = kmsg.ACLPermissionTypeAny
	linkapi.AskOriginsField.Set(&req.UnknownTags, true)
	resp, err := req.RequestWith(ctx, f.pair.Informant(ctx))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return nil, errNoAuthorizer
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return nil, errNoRight
	case err != nil:
		return nil, fmt.Errorf("the source does not list its ACLs: %w", err)
	case len(resp.Resources) == 0:
		return nil, f.confirmRight(ctx)
	}
	for _, resource := range resp.Resources {
		for _, entry := range resource.ACLs {
			r := sourceRule{Rule: acl.Described(&resource, &entry), origins: f.pair.SourceCluster}
			earlier, err := linkapi.OriginsField.Get(&entry.UnknownTags)
			if err != nil {
				return nil, fmt.Errorf("the source's ACLs cannot be read: %w", err)
			}
			if earlier != nil {
				r.origins += " " + *earlier
			}
			r.echo = slices.Contains(strings.Fields(r.origins), f.pair.Image().ClusterID())
			rules = append(rules, r)
		}
	}
	return rules, nil
}

// confirmRight keeps a source that hides its ACLs, instead of refusing to list them, from revoking them all. A source
// that cannot be asked is believed.
func (f *Follower) confirmRight(ctx context.Context) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, f.pair.Source)
	if err == nil && resp.ErrorCode == 0 && resp.ClusterAuthorizedOperations >= 0 && resp.ClusterAuthorizedOperations&(1<<acl.Describe) == 0 {
		return errNoRight
	}
	return nil
}

// sourceAllowsEveryone returns the source's allowEveryone, if that can be found out. Kafka lists the config only if it
// is set, and hides its value, so what the source says about a topic without rules decides then.
func (f *Follower) sourceAllowsEveryone(ctx context.Context, rules []sourceRule) (allows, known bool, err error) {
	brokers, err := f.pair.SourceBrokers(ctx)
	if err != nil {
		return false, false, err
	}
	value, err := f.pair.BrokerConfig(ctx, brokers[0].NodeID, allowEveryone)
	ordinary := errors.Is(err, kerr.ClusterAuthorizationFailed) // the link's user is no super user
	if value != nil {
		return strings.EqualFold(strings.TrimSpace(*value), "true"), true, nil
	}
	if slices.ContainsFunc(rules, func(r sourceRule) bool { return r.Resource == acl.Topic && covers(r.Rule, pair.ProbeTopic) }) {
		return false, false, nil
	}
	allows, err = f.pair.MayDescribe(ctx, pair.ProbeTopic)
	return allows, ordinary || !allows, err
}

// covers reports whether a rule's pattern matches a name.
func covers(r acl.Rule, name string) bool {
	if r.Pattern == acl.Prefixed {
		return strings.HasPrefix(name, r.Name)
	}
	return r.Name == name || r.Name == acl.Wildcard
}

// isPattern reports whether a rule can cover more than one name.
func isPattern(r acl.Rule) bool { return r.Pattern == acl.Prefixed || r.Name == acl.Wildcard }
