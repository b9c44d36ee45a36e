package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

// controllerTimeout bounds a read that needs the controller, of which there may be none.
const controllerTimeout = 3 * time.Second

func (a *API) clusterRoutes() {
	const tag = "Cluster"
	route(a, operation{method: http.MethodGet, path: "/cluster", id: "getCluster", tag: tag, summary: "Describe the brokers and the controller quorum"}, getCluster)
	route(a, operation{method: http.MethodGet, path: "/cluster/health", id: "getHealth", tag: tag, summary: "Check the cluster's health; needs DESCRIBE on the cluster"}, a.getHealth)
	route(a, operation{method: http.MethodGet, path: "/cluster/moves", id: "listMoves", tag: tag, summary: "List the replica moves that are planned or running"}, listMoves)
}

type cluster struct {
	ID         string           `json:"id"`
	Product    string           `json:"product" enum:"moldau,kafka"`
	Controller *int32           `json:"controller" doc:"The node that leads the quorum; null if there is none or it is unknown."`
	Brokers    []clusterBroker  `json:"brokers" doc:"Their counts cover the topics that the caller may describe."`
	Quorum     *admin.Quorum    `json:"quorum" doc:"Null without a controller, or without DESCRIBE on the cluster."`
	Features   map[string]int16 `json:"features" doc:"The finalized level of each feature."`
	Rights     admin.Rights     `json:"rights" nullable:"true" doc:"The caller's operations on the cluster; empty without DESCRIBE, null if unknown."`
	Partial
}

type clusterBroker struct {
	admin.Broker
	DiskUsedBytes     *int64   `json:"disk_used_bytes" doc:"Of the volumes that hold its data directories."`
	DiskTotalBytes    *int64   `json:"disk_total_bytes"`
	DiskFullInSeconds *float64 `json:"disk_full_in_seconds" doc:"When its first disk will be full at the current growth; null if none is known to fill."`
}

func getCluster(ctx context.Context, c *call, _ *struct{}) (*cluster, error) {
	rights, err := admin.ClusterRights(ctx, c.client)
	if err != nil {
		return nil, err
	}
	describing, cancel := context.WithTimeout(ctx, 2*controllerTimeout) // half is for the quorum
	defer cancel()
	v, _, err := admin.DescribeCluster(describing, c.client, c.client)
	if err != nil {
		return nil, err
	}
	out := &cluster{ID: v.ID, Product: "kafka", Quorum: v.Quorum, Rights: rights, Partial: c.partial()}
	if v.Quorum != nil && v.Quorum.Leader >= 0 {
		out.Controller = &v.Quorum.Leader
	} else if !rights.Lack(kmsg.ACLOperationDescribe) {
		out.Warnings = append(out.Warnings, "no controller responds, so the list of brokers may be stale")
	}
	var disks map[int32]admin.Disk
	var asking sync.WaitGroup
	asking.Go(func() { disks = admin.DescribeDisks(ctx, c.client, v.Members) })
	levels, moldau := admin.FinalizedFeatures(admin.DescribeFeatures(ctx, c.client, v.Members))
	if asking.Wait(); levels == nil { // so the product is unknown too
		return nil, errors.New(strings.Join(append([]string{"no broker responds at its advertised address"}, out.Warnings...), "; "))
	}
	if out.Features = levels; moldau {
		out.Product = "moldau"
	}
	out.Brokers = c.brokersOf(v, disks)
	return out, nil
}

func (c *call) brokersOf(v *admin.Cluster, disks map[int32]admin.Disk) []clusterBroker {
	brokers := []clusterBroker{}
	for _, b := range v.Brokers() {
		if b.State == admin.BrokerUp && c.isDown(b.ID) {
			b.State = admin.BrokerUnreachable
		}
		broker := clusterBroker{Broker: *b}
		if disk, ok := disks[b.ID]; ok {
			broker.DiskUsedBytes, broker.DiskTotalBytes = &disk.Used, &disk.Total
			if disk.FullIn != nil {
				broker.DiskFullInSeconds = new(disk.FullIn.Seconds())
			}
		}
		brokers = append(brokers, broker)
	}
	return brokers
}

func (a *API) getHealth(ctx context.Context, c *call, _ *struct{}) (*admin.Health, error) {
	// Without the right, the quorum cannot be read, which would pass for a cluster without a controller.
	rights, err := admin.ClusterRights(ctx, c.client)
	if err != nil {
		return nil, err
	} else if rights.Lack(kmsg.ACLOperationDescribe) {
		return nil, statusErrorf(http.StatusForbidden, "checking the health needs DESCRIBE on the cluster")
	}
	opts := admin.DefaultHealthOptions(3 * controllerTimeout)
	if a.cfg.ConnectURL != "" {
		opts.Connectors = func(ctx context.Context) (admin.Connectors, error) { return a.visibleConnectors(ctx, c) }
	}
	ctx, cancel := context.WithTimeout(ctx, opts.Timeout)
	defer cancel()
	return admin.CheckHealth(ctx, c.client, c.client, opts)
}

// visibleConnectors returns none to a caller who may not list them.
func (a *API) visibleConnectors(ctx context.Context, c *call) (connectors admin.Connectors, err error) {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	err = a.connectGet(ctx, c, admin.ConnectorsPath, &connectors)
	if err != nil && toStatusError(err).Code == http.StatusForbidden {
		return nil, nil
	}
	return connectors, err
}

type moveList struct {
	Moves []admin.Move `json:"moves" doc:"Those that have not started are listed only with ALTER on the cluster."`
	Partial
}

func listMoves(ctx context.Context, c *call, _ *struct{}) (*moveList, error) {
	moves, err := admin.ListMoves(ctx, c.anyBroker(), controllerTimeout)
	if err != nil {
		return nil, fmt.Errorf("listing the moves: %w", err)
	}
	if len(moves) > 0 { // the controller lists the moves of all topics
		topics, err := fetchAllTopics(ctx, c)
		if err != nil {
			return nil, err
		}
		visible := admin.PartitionLeaders(topics)
		moves = slices.DeleteFunc(moves, func(m admin.Move) bool {
			_, ok := visible[admin.TopicPartition{Topic: m.Topic, Partition: m.Partition}]
			return !ok
		})
	}
	admin.MeasureMoves(ctx, c.client, moves)
	return &moveList{orEmpty(moves), c.partial()}, nil
}
