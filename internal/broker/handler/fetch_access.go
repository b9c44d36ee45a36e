package handler

import "github.com/moldau/moldau/internal/kafka/acl"

// sessionAccess is for whom and by which rules the partitions of a fetch session were last checked.
type sessionAccess struct {
	rules *acl.Set
	who   acl.Subject
}

// recheckAccess has the next read visit every partition of the session if the rules have changed,
// also while the fetch was parked, or if another client has presented the session's id. Every read
// of a partition is checked anyway; this reports a revoked right for idle partitions too.
func (c *fetchCall) recheckAccess() {
	if c.grants == nil {
		return
	}
	c.grants.refresh()
	now := sessionAccess{c.grants.access.rules, c.grants.access.who}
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

// checkRead returns why the client may not read a partition, which the session then stops watching.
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
