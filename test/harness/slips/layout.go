package slips

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// brokers are the nodes with the broker role, in every layout.
var brokers = []int32{1, 2, 3}

// layout says which nodes are controllers, and how they became voters.
type layout struct {
	name   string
	voters []int32
	grown  bool // the first voter founded the cluster alone, and the others joined it
}

var layouts = []layout{
	{name: "combined nodes", voters: brokers},
	{name: "grown from one node", voters: brokers, grown: true},
	{name: "sole controller", voters: []int32{4}},
	{name: "dedicated controllers", voters: []int32{4, 5, 6}},
}

func (l layout) dedicated() bool { return !slices.Contains(brokers, l.voters[0]) }

func (l layout) severalVoters() bool { return len(l.voters) > 1 }

func (l layout) nodes() []int32 {
	if l.dedicated() {
		return slices.Concat(l.voters, brokers)
	}
	return slices.Clone(brokers)
}

// commonSettings keep the cluster small, and let compaction and deletion finish within a slip.
var commonSettings = []string{
	"controller.listener.names=CONTROLLER",
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
	"auto.create.topics.enable=false",
	"balancer.enable=false",
	"transaction.state.log.num.partitions=1",
	"log.cleaner.backoff.ms=200",
	"log.cleaner.dedupe.buffer.size=2097152",
	"log.segment.delete.delay.ms=500",
	"metadata.log.max.record.bytes.between.snapshots=4000",
	"replica.lag.time.max.ms=5000",
	"replica.fetch.backoff.ms=200",
}

// settings returns the properties file of a node.
func (o *operator) settings(node int32) []string {
	client, controller := o.Addresses(node)
	var roles, listeners []string
	if slices.Contains(brokers, node) {
		roles = append(roles, "broker")
		listeners = append(listeners, "PLAINTEXT://"+client)
	}
	if slices.Contains(o.layout.voters, node) {
		roles = append(roles, "controller")
		listeners = append(listeners, "CONTROLLER://"+controller)
	}
	own := []string{
		fmt.Sprint("node.id=", node),
		"process.roles=" + strings.Join(roles, ","),
		"listeners=" + strings.Join(listeners, ","),
		"log.dirs=" + strings.Join(o.dataDirs(node), ","),
	}
	if dir := o.metadataDirs[node]; dir != "" {
		own = append(own, "metadata.log.dir="+dir)
	}
	return slices.Concat(own, o.quorumSettings(node), commonSettings)
}

func (o *operator) quorumSettings(node int32) []string {
	var voters, others []string
	for _, id := range o.layout.voters {
		_, address := o.Addresses(id)
		voters = append(voters, fmt.Sprintf("%d@%s", id, address))
		if id != node {
			others = append(others, address)
		}
	}
	switch {
	case o.joins[node]:
		return []string{"controller.quorum.join=" + strings.Join(others, ",")}
	case o.layout.grown:
		return []string{"controller.listener.enable=true"}
	}
	return []string{"controller.quorum.voters=" + strings.Join(voters, ",")}
}

// dataDirs returns a node's log.dirs. By default the first one has a controller's metadata.
func (o *operator) dataDirs(node int32) []string {
	_, root := o.Disk(node)
	dirs := []string{filepath.Join(root, "a")}
	if o.twoDirs && slices.Contains(brokers, node) {
		dirs = append(dirs, filepath.Join(root, "b"))
	}
	return dirs
}
