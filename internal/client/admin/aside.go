package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/aside"
)

// AsideReplica is a replica that a broker has set aside.
type AsideReplica struct {
	Broker int32 `json:"broker"`
	aside.Replica
}

// ListAside returns the set-aside replicas of the brokers that respond, and an error that names the others.
func ListAside(ctx context.Context, client *kgo.Client, members []kmsg.DescribeClusterResponseBroker) ([]AsideReplica, error) {
	return collectAside(describeDirs(ctx, client, members, nil))
}

func collectAside(brokers []brokerDirs) ([]AsideReplica, error) {
	all := []AsideReplica{}
	var errs []error
	for _, b := range brokers {
		if b.err != nil {
			errs = append(errs, fmt.Errorf("cannot list the set-aside replicas of broker %d: %w", b.broker.NodeID, b.err))
		}
		errs = append(errs, b.denied)
		for _, r := range b.aside {
			all = append(all, AsideReplica{Broker: b.broker.NodeID, Replica: r})
		}
	}
	return all, errors.Join(errs...)
}

// asideOf returns the set-aside replicas in a response. Apache Kafka and older releases list none.
func asideOf(resp *kmsg.DescribeLogDirsResponse) ([]aside.Replica, error) {
	list, err := aside.ListField.Get(&resp.UnknownTags)
	if list == nil {
		return nil, err
	}
	return *list, nil
}

// AlterAside restores or discards a set-aside replica, and returns what is left for the operator to do, if anything.
func AlterAside(ctx context.Context, client *kgo.Client, r AsideReplica, action string) (advice string, err error) {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	aside.CommandField.Set(&req.UnknownTags, aside.Command{Action: action, Name: r.Name})
	resp, err := req.RequestWith(ctx, client.Broker(int(r.Broker)))
	if err != nil {
		return "", err
	}
	outcome, err := aside.OutcomeField.Get(&resp.UnknownTags)
	switch {
	case err != nil:
		return "", err
	case outcome == nil:
		return "", fmt.Errorf("the release of broker %d does not support this", r.Broker)
	case outcome.ErrorCode != 0:
		return "", ResponseError(outcome.ErrorCode, &outcome.Message)
	}
	return outcome.Message, nil
}
