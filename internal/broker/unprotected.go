package broker

import (
	"context"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
)

// aclCheckInterval is how often a node without an authorizer looks whether the cluster has ACLs.
const aclCheckInterval = time.Minute

// watchIgnoredACLs is the step of Start that has a node without an authorizer say, once, that it does
// not enforce the cluster's ACLs.
func (b *Broker) watchIgnoredACLs(context.Context) error {
	if b.cfg.Authorizer != nil {
		return nil
	}
	var warned sync.Once
	check := func() {
		if rules := b.metadata.Image().ACLs().Len(); rules > 0 {
			warned.Do(func() {
				b.deps.Logger.Warn("the cluster has ACLs, but this node enforces none of them; set authorizer.class.name="+config.StandardAuthorizer, "acls", rules)
			})
		}
	}
	check()
	var running sync.WaitGroup
	stop := every(&running, aclCheckInterval, check)
	b.onStop(func(context.Context) error { stop(); running.Wait(); return nil })
	return nil
}
