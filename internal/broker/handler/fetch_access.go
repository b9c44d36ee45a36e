package handler

import "github.com/moldau/moldau/internal/kafka/acl"

// sessionAccess is the client and the ACLs for which a fetch session's partitions were last
// checked.
type sessionAccess struct {
	rules *acl.Set
	who   acl.Subject
}

// recheckAccess makes the next read visit every partition of the session if the ACLs have changed,
// even while the fetch was parked, or if another client has presented the session's id. Every read
// of a partition is checked anyway; this reports a revoked permission for idle partitions too.
func (c *fetchCall) recheckAccess() {
	if c.grants == nil {
		return
	}
	c.grants.refresh()
	now := sessionAccess{rules: c.grants.access.rules, who: c.grants.access.who}
	if c.s.checked == now {
		return
	}
	c.s.checked = now
	for _, p := range c.s.byKey {
		if p != nil {
			c.s.enqueue(p)
		}
	}
}

// checkRead returns an error if the client may not read a partition, and then stops watching it.
func (c *fetchCall) checkRead(p *sessionPartition) (err error) {
	if c.s.usesIDs {
		err = c.grants.checkTopicID(acl.Read, p.topicID)
	} else {
		err = c.grants.check(acl.Read, acl.Topic, p.topic)
	}
	if err != nil {
		c.s.forgetReplica(p)
	}
	return err
}
