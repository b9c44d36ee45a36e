package handler

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// FindCoordinator: v0-v6
//
//	v1 key types; v4 several keys (KIP-699); v5 TRANSACTION_ABORTABLE (KIP-890); v6 share groups (KIP-932)
//
// Where the topic of the coordinator is not there yet, it is made behind the answer, COORDINATOR_NOT_AVAILABLE, and the
// client asks again.
func init() {
	register(API{
		Key: kmsg.FindCoordinator, Min: 0, Max: 6, serve: findCoordinator,
		Rights: "Describe on each group or transactional id; ClusterAction on the cluster for share coordinators",
	})
}

// The kinds of coordinators.
const (
	keyTypeGroup       int8 = 0
	keyTypeTransaction int8 = 1
	keyTypeShare       int8 = 2
)

func findCoordinator(h *Handlers, x *server.Exchange) {
	var req kmsg.FindCoordinatorRequest
	if !decode(x, &req) {
		return
	}
	h.catchUp(x)
	resp := kmsg.NewPtrFindCoordinatorResponse()
	var messages errorMessageBudget
	a := h.access(x)
	if x.Version < 4 {
		c := h.findCoordinator(x, a, req.CoordinatorType, req.CoordinatorKey, &messages)
		resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Host, resp.Port = c.ErrorCode, c.ErrorMessage, c.NodeID, c.Host, c.Port
		reply(x, resp)
		return
	}
	for _, key := range slices.DeleteFunc(req.CoordinatorKeys, again[string]()) {
		resp.Coordinators = append(resp.Coordinators, h.findCoordinator(x, a, req.CoordinatorType, key, &messages))
	}
	reply(x, resp)
}

func (h *Handlers) findCoordinator(x *server.Exchange, a *access, keyType int8, key string, messages *errorMessageBudget) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port = key, int32(ids.NoNode), -1
	if err := a.checkCoordinator(keyType, key); err != nil {
		c.ErrorCode, c.ErrorMessage = code(err), messages.message(err)
		return c
	}
	node, endpoint, err := h.coordinatorOf(x, keyType, key)
	c.ErrorCode = code(err)
	if err != nil {
		c.ErrorMessage = messages.message(err)
		return c
	}
	c.ErrorMessage = kmsg.StringPtr("")
	if x.Version < 4 {
		c.ErrorMessage = kmsg.StringPtr("NONE") // Kafka says so
	}
	c.NodeID, c.Host, c.Port = int32(node), endpoint.Host, int32(endpoint.Port)
	return c
}

// checkCoordinator is check for finding the coordinator of a key.
func (a *access) checkCoordinator(keyType int8, key string) error {
	switch keyType {
	case keyTypeGroup:
		return a.check(acl.Describe, acl.Group, key)
	case keyTypeTransaction:
		return a.check(acl.Describe, acl.TransactionalID, key)
	}
	return a.checkCluster(acl.ClusterAction)
}

func (h *Handlers) coordinatorOf(x *server.Exchange, keyType int8, key string) (ids.NodeID, metadata.Endpoint, error) {
	var none metadata.Endpoint
	switch keyType {
	case keyTypeGroup:
	case keyTypeTransaction:
		if h.Image().HasTransactions() {
			break
		}
		const refused = "rejected a producer with a transactional.id: run moldau cluster upgrade to enable transactions"
		if !h.logLimiter.Suppress(refused) { // librdkafka asks for ever, and keeps the answer to itself
			h.Logger.Warn(refused, "peer", x.Conn.RemoteAddr())
		}
		return ids.NoNode, none, errTransactionsOff
	case keyTypeShare:
		if err := cmp.Or(h.checkShares(), checkShareKey(x.Version, key)); err != nil {
			return ids.NoNode, none, err
		}
	default:
		return ids.NoNode, none, fmt.Errorf("unknown coordinator key type %d; valid types are 0 to 2: %w", keyType, kerr.InvalidRequest)
	}
	img, kind := h.Image(), coordinatorKinds[keyType]
	if _, ok := img.Topic(kind.topic); !ok {
		h.createOnDemand(x, kind.topic)
		return ids.NoNode, none, fmt.Errorf("%s is being created: %w", kind.topic, kerr.CoordinatorNotAvailable)
	}
	leader, err := h.coordinatorNode(kind, key)
	if err != nil {
		return ids.NoNode, none, err
	}
	_, e, err := reachable(img, leader, x.Conn.Listener())
	if err != nil {
		return ids.NoNode, none, fmt.Errorf("broker %d is starting, or has no listener %s: %w", leader, x.Conn.Listener(), kerr.CoordinatorNotAvailable)
	}
	return leader, e, nil
}

// checkShareKey checks a key of the form GROUP:TOPICID:PARTITION. A group id may have colons too.
func checkShareKey(version int16, key string) error {
	if parts := strings.Split(key, ":"); version >= 6 && len(parts) >= 3 && parts[0] != "" {
		_, badID := ids.ParseUUID(parts[len(parts)-2])
		if _, badPartition := strconv.ParseInt(parts[len(parts)-1], 10, 32); badID == nil && badPartition == nil {
			return nil
		}
	}
	return fmt.Errorf("a share coordinator needs version 6 and a key of the form GROUP:TOPICID:PARTITION: %w", kerr.InvalidRequest)
}
