package oracle

import "github.com/twmb/franz-go/pkg/kmsg"

// An aclEntry is the four enumerations of an ACL or of a filter.
type aclEntry struct {
	resource   kmsg.ACLResourceType
	pattern    kmsg.ACLResourcePatternType
	operation  kmsg.ACLOperation
	permission kmsg.ACLPermissionType
}

// acls asks about ACLs where no authorizer is configured.
func (s *suite) acls() {
	good := aclEntry{kmsg.ACLResourceTypeTopic, kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow}
	each(29, func(v int16) {
		for _, c := range []struct {
			what string
			acls []aclEntry
		}{{"an acl", []aclEntry{good}}, {"two acls", []aclEntry{good, good}}, {"no acl", nil}, {"numbers of nothing", []aclEntry{{99, 99, 99, 99}}}} {
			s.good(v, c.what, createACLs(c.acls...))
			s.good(v, c.what, deleteACLs(c.acls...))
			if len(c.acls) == 1 {
				s.good(v, c.what, describeACLs(c.acls[0]))
			}
		}
		for _, c := range []struct {
			what     string
			aclEntry aclEntry
		}{
			{"an unknown resource type", aclEntry{0, 3, 3, 3}}, {"an unknown pattern type", aclEntry{2, 0, 3, 3}},
			{"an unknown operation", aclEntry{2, 3, 0, 3}}, {"an unknown permission", aclEntry{2, 3, 3, 0}},
		} {
			s.bad(v, c.what, describeACLs(c.aclEntry))
			s.bad(v, c.what, createACLs(good, c.aclEntry))
			s.bad(v, c.what, deleteACLs(good, c.aclEntry))
		}
		nameless := createACLs(good)
		nameless.Creations[0].ResourceName = ""
		s.bad(v, "no name", nameless)
	})
}

func describeACLs(a aclEntry) *kmsg.DescribeACLsRequest {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType, req.Operation, req.PermissionType = a.resource, a.pattern, a.operation, a.permission
	return req
}

func createACLs(acls ...aclEntry) *kmsg.CreateACLsRequest {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, a := range acls {
		c := kmsg.NewCreateACLsRequestCreation()
		c.ResourceType, c.ResourcePatternType, c.Operation, c.PermissionType = a.resource, a.pattern, a.operation, a.permission
		c.ResourceName, c.Principal, c.Host = "x", "User:x", "*"
		req.Creations = append(req.Creations, c)
	}
	return req
}

func deleteACLs(acls ...aclEntry) *kmsg.DeleteACLsRequest {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, a := range acls {
		f := kmsg.NewDeleteACLsRequestFilter()
		f.ResourceType, f.ResourcePatternType, f.Operation, f.PermissionType = a.resource, a.pattern, a.operation, a.permission
		req.Filters = append(req.Filters, f)
	}
	return req
}
