package controller

import (
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

const (
	// rulesMax bounds the ACLs of a cluster, which every node keeps in memory.
	rulesMax = 200_000
	// ruleBytesMax bounds the resource name, principal and host of one rule together.
	ruleBytesMax = 4096
	// rulesReadMax bounds the rules that the filters of one DeleteAcls are compared with: the
	// controller decides nothing else meanwhile.
	rulesReadMax = 20_000_000

	// lastOperation is TWO_PHASE_COMMIT (KIP-939).
	lastOperation acl.Operation = 15
)

// CreateACLs decides on versions 1 to 3. Creating a rule that exists succeeds
// (Java: AclApis, AclControlManager).
func (c *Core) CreateACLs(req *kmsg.CreateACLsRequest) (*kmsg.CreateACLsResponse, []metadata.Record) {
	if !c.pending.HasSecurity() {
		return rejectCreateACLs(req, refuse(kerr.UnsupportedVersion, "ACLs need %s %d; run moldau cluster upgrade", metadata.VersionFeature, metadata.SecurityVersion)), nil
	}
	resp := kmsg.NewPtrCreateACLsResponse()
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	rules, added := c.pending.ACLs(), make(map[acl.Rule]bool)
	var recs []metadata.Record
	var messages errorMessageBudget
	for i, r := range req.Creations {
		rule := acl.Rule{
			Resource: r.ResourceType, Pattern: r.ResourcePatternType, Name: r.ResourceName,
			Principal: r.Principal, Host: r.Host, Operation: r.Operation, Permission: r.PermissionType,
		}
		refusal := checkRule(rule)
		switch {
		case refusal != nil, rules.Has(rule), added[rule]:
		case len(recs) == recordsMax:
			return rejectCreateACLs(req, refuseTooMany(len(req.Creations))), nil
		case rules.Len()+len(recs) >= rulesMax:
			refusal = refuseTooManyRules()
		default:
			added[rule], recs = true, append(recs, &metadata.ACLRecord{Rule: rule})
		}
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = messages.wire(refusal)
	}
	return resp, recs
}

func refuseTooManyRules() *Refusal {
	return refuse(kerr.PolicyViolation, "the cluster has the maximum of %d ACLs; delete some, or replace them with prefixed ones", rulesMax)
}

func checkRule(r acl.Rule) *Refusal {
	switch {
	case r.Resource < acl.Topic || r.Resource > kmsg.ACLResourceTypeUser:
		return refuse(kerr.InvalidRequest, "a rule cannot have resource type %d", r.Resource)
	case r.Pattern != acl.Literal && r.Pattern != acl.Prefixed:
		return refuse(kerr.InvalidRequest, "a rule's pattern type must be LITERAL or PREFIXED")
	case r.Operation < kmsg.ACLOperationAll || r.Operation > lastOperation:
		return refuse(kerr.InvalidRequest, "a rule cannot have operation %d", r.Operation)
	case r.Permission != acl.Allow && r.Permission != acl.Deny:
		return refuse(kerr.InvalidRequest, "a rule's permission type must be ALLOW or DENY")
	case len(r.Name)+len(r.Principal)+len(r.Host) > ruleBytesMax:
		return refuse(kerr.InvalidRequest, "the resource name, principal and host of a rule may have %d bytes together", ruleBytesMax)
	case !utf8.ValidString(r.Name) || !utf8.ValidString(r.Principal) || !utf8.ValidString(r.Host):
		return refuse(kerr.InvalidRequest, "the resource name, principal and host of a rule must be valid UTF-8")
	case r.Resource == acl.Cluster && r.Name != acl.ClusterName:
		return refuse(kerr.InvalidRequest, "the cluster resource is named %s, not %q", acl.ClusterName, r.Name)
	case r.Name == "":
		return refuse(kerr.InvalidRequest, "the resource name is empty; use the literal name * for all resources")
	case !strings.Contains(r.Principal, ":"):
		return refuse(kerr.InvalidRequest, "principal %q has no type; write for example User:alice", r.Principal)
	}
	return nil
}

func rejectCreateACLs(req *kmsg.CreateACLsRequest, refusal *Refusal) *kmsg.CreateACLsResponse {
	resp := kmsg.NewPtrCreateACLsResponse()
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	var messages errorMessageBudget
	for i := range resp.Results {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = messages.wire(refusal)
	}
	return resp
}

// DeleteACLs decides on versions 1 to 3. A rule that several filters select is listed for each.
func (c *Core) DeleteACLs(req *kmsg.DeleteACLsRequest) (*kmsg.DeleteACLsResponse, []metadata.Record) {
	resp := kmsg.NewPtrDeleteACLsResponse()
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	rules, removed := c.pending.ACLs(), make(map[acl.Rule]bool)
	var recs []metadata.Record
	var messages errorMessageBudget
	read, listed := 0, 0
	for i, f := range req.Filters {
		out := &resp.Results[i]
		filter := acl.Filter{
			Resource: f.ResourceType, Pattern: f.ResourcePatternType, Name: f.ResourceName,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, Permission: f.PermissionType,
		}
		if out.ErrorCode, out.ErrorMessage = messages.wire(checkFilter(filter)); out.ErrorCode != 0 {
			continue
		}
		if !filter.Indexed() {
			read += rules.Len()
		}
		for r := range rules.Matching(filter) {
			if listed++; !removed[r] {
				removed[r], recs = true, append(recs, &metadata.ACLRecord{Rule: r, Remove: true})
			}
			out.MatchingACLs = append(out.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: r.Resource, ResourcePatternType: r.Pattern, ResourceName: r.Name,
				Principal: r.Principal, Host: r.Host, Operation: r.Operation, PermissionType: r.Permission,
			})
		}
		if len(recs) > recordsMax || listed > rulesMax || read > rulesReadMax {
			return rejectDeleteACLs(req, refuse(kerr.InvalidRequest, "one request can delete at most %d ACLs; use fewer or narrower filters", recordsMax)), nil
		}
	}
	return resp, recs
}

func checkFilter(f acl.Filter) *Refusal {
	if f.Resource < kmsg.ACLResourceTypeAny || f.Resource > kmsg.ACLResourceTypeUser ||
		f.Pattern < kmsg.ACLResourcePatternTypeAny || f.Pattern > acl.Prefixed ||
		f.Operation < kmsg.ACLOperationAny || f.Operation > lastOperation ||
		f.Permission < kmsg.ACLPermissionTypeAny || f.Permission > acl.Allow {
		return refuse(kerr.InvalidRequest, "the filter has an unknown resource type, pattern type, operation or permission type")
	}
	return nil
}

func rejectDeleteACLs(req *kmsg.DeleteACLsRequest, refusal *Refusal) *kmsg.DeleteACLsResponse {
	resp := kmsg.NewPtrDeleteACLsResponse()
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	var messages errorMessageBudget
	for i := range resp.Results {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = messages.wire(refusal)
	}
	return resp
}
