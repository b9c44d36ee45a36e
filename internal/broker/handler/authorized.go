package handler

import "github.com/moldau/moldau/internal/kafka/acl"

// The operations that each type of resource has, as the bits 1<<operation of KIP-430.
const (
	operationsNotAsked int32 = -1 << 31

	configOperations int32 = 1<<acl.DescribeConfigs | 1<<acl.AlterConfigs
	groupOperations  int32 = 1<<acl.Read | 1<<acl.Delete | 1<<acl.Describe | configOperations
	topicOperations  int32 = groupOperations | 1<<acl.Write | 1<<acl.Create | 1<<acl.Alter

	clusterOperations int32 = 1<<acl.Create | 1<<acl.Alter | 1<<acl.Describe | 1<<acl.ClusterAction |
		1<<acl.IdempotentWrite | configOperations
)

// operations returns the authorized operations of a response. A client that may not describe the
// cluster is told of none on it.
func (a *access) operations(asked bool, resource acl.ResourceType, name string) int32 {
	bits := resourceKinds[resource].operations
	switch {
	case !asked:
		return operationsNotAsked
	case a == nil:
		return bits
	case resource == acl.Cluster && !a.allowsCluster(acl.Describe):
		return 0
	}
	for op := acl.Read; op <= acl.IdempotentWrite; op++ {
		if bits&(1<<op) != 0 && !a.allows(op, resource, name) {
			bits &^= 1 << op
		}
	}
	return bits
}
