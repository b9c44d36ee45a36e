package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// ACL is an acl.Rule with JSON names. Its values are Kafka's, such as TOPIC, PREFIXED and READ.
type ACL struct {
	Resource   acl.ResourceType            `json:"resource_type" enum:"TOPIC,GROUP,CLUSTER,TRANSACTIONAL_ID,DELEGATION_TOKEN,USER"`
	Pattern    kmsg.ACLResourcePatternType `json:"pattern_type" enum:"LITERAL,PREFIXED"`
	Operation  acl.Operation               `json:"operation" enum:"ALL,READ,WRITE,CREATE,DELETE,ALTER,DESCRIBE,CLUSTER_ACTION,DESCRIBE_CONFIGS,ALTER_CONFIGS,IDEMPOTENT_WRITE,CREATE_TOKENS,DESCRIBE_TOKENS,UNKNOWN"`
	Permission kmsg.ACLPermissionType      `json:"permission" enum:"ALLOW,DENY"`
	Name       string                      `json:"resource_name" doc:"* is every name, and the cluster's is kafka-cluster."`
	Principal  string                      `json:"principal" doc:"Such as User:alice; User:* is everyone."`
	Host       string                      `json:"host" doc:"The client's IP address, or *."`
}

// Covers reports whether the rule's pattern matches a resource.
func (a ACL) Covers(resource acl.ResourceType, name string) bool {
	if a.Pattern == acl.Prefixed {
		return a.Resource == resource && strings.HasPrefix(name, a.Name)
	}
	return a.Resource == resource && (a.Name == name || a.Name == acl.Wildcard)
}

// ListACLs returns all rules, sorted by principal and then by resource.
func ListACLs(ctx context.Context, broker kmsg.Requestor) ([]ACL, error) {
	rules, _, err := ListLinkedACLs(ctx, broker)
	return rules, err
}

// ListLinkedACLs is ListACLs, and also says which of the rules a link keeps.
func ListLinkedACLs(ctx context.Context, broker kmsg.Requestor) (rules []ACL, linked map[ACL]bool, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	linkapi.AskOriginsField.Set(&req.UnknownTags, true)
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, nil, fmt.Errorf("listing ACLs: %w", err)
	}
	if err := securityResponseError("listing ACLs", "Describe", resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, nil, err
	}
	linked = make(map[ACL]bool)
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			rule := ACL(acl.Described(&r, &a))
			rules = append(rules, rule)
			if origins, _ := linkapi.OriginsField.Get(&a.UnknownTags); origins != nil {
				linked[rule] = true
			}
		}
	}
	return sortedACLs(rules), linked, nil
}

func aclSet(rules []ACL) (set *acl.Set) {
	for _, r := range rules {
		set = set.With(acl.Rule(r))
	}
	return set
}

// sortedACLs returns each rule once. The result is not nil.
func sortedACLs(rules []ACL) []ACL {
	sorted := []ACL{}
	for r := range aclSet(rules).All() {
		sorted = append(sorted, ACL(r))
	}
	slices.SortStableFunc(sorted, func(a, b ACL) int { return strings.Compare(a.Principal, b.Principal) })
	return sorted
}

// CreateACLs adds rules, which may exist already. It returns those that exist now, and the errors
// of the others.
func CreateACLs(ctx context.Context, broker kmsg.Requestor, rules []ACL) ([]ACL, error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, r := range rules {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: r.Resource, ResourcePatternType: r.Pattern, ResourceName: r.Name,
			Principal: r.Principal, Host: r.Host, Operation: r.Operation, PermissionType: r.Permission,
		})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, fmt.Errorf("creating ACLs: %w", err)
	}
	var errs []error
	for _, r := range resp.Results {
		errs = append(errs, securityResponseError("creating ACLs", "Alter", r.ErrorCode, r.ErrorMessage))
	}
	return withoutFailed(rules, errs)
}

// DeleteACLs deletes exactly the given rules. It returns those that are gone, and the errors of the
// others.
func DeleteACLs(ctx context.Context, broker kmsg.Requestor, rules []ACL) ([]ACL, error) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, r := range rules {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: r.Resource, ResourcePatternType: r.Pattern, ResourceName: &r.Name,
			Principal: &r.Principal, Host: &r.Host, Operation: r.Operation, PermissionType: r.Permission,
		})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, fmt.Errorf("deleting ACLs: %w", err)
	}
	var errs []error
	for _, r := range resp.Results {
		code, message := r.ErrorCode, r.ErrorMessage
		if code == 0 && len(r.MatchingACLs) > 0 {
			code, message = r.MatchingACLs[0].ErrorCode, r.MatchingACLs[0].ErrorMessage
		}
		errs = append(errs, securityResponseError("deleting ACLs", "Alter", code, message))
	}
	return withoutFailed(rules, errs)
}

// withoutFailed takes one result for each rule. It returns each different error once.
func withoutFailed(rules []ACL, results []error) ([]ACL, error) {
	if len(results) != len(rules) {
		return nil, fmt.Errorf("the broker returned %d results for %d rules; check them with moldau acl ls", len(results), len(rules))
	}
	var done []ACL
	var errs []error
	for i, err := range results {
		if err == nil {
			done = append(done, rules[i])
		} else if !slices.ContainsFunc(errs, func(e error) bool { return e.Error() == err.Error() }) {
			errs = append(errs, err)
		}
	}
	return done, errors.Join(errs...)
}
