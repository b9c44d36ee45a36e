package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/balance"
)

// The states of a DataDir, of which the first that applies is shown.
const (
	DirOffline  = "offline"
	DirDrained  = "drained"
	DirDraining = "draining"
	DirFull     = "full"
	DirCordoned = "cordoned"
	DirOK       = "ok"
)

// DataDir is one of a broker's log.dirs.
type DataDir struct {
	Broker int32  `json:"broker"`
	State  string `json:"state"`
	// TotalBytes and FreeBytes are of its file system, or -1 if they are unknown.
	TotalBytes int64 `json:"total_bytes"`
	FreeBytes  int64 `json:"free_bytes"`
	balance.DirReport
	// Detailed is false for Apache Kafka and earlier releases, which tell only of sizes and moves.
	Detailed bool `json:"detailed"`
}

// ListDataDirs returns the directories of the given brokers, or of all, and a warning for each
// broker that is left out.
func ListDataDirs(ctx context.Context, client *kgo.Client, seed kmsg.Requestor, brokers []int32) (dirs []DataDir, warnings []string, err error) {
	members, err := chooseMembers(ctx, seed, brokers)
	if err != nil {
		return nil, nil, err
	}
	for _, b := range members {
		if b.IsFenced {
			warnings = append(warnings, fmt.Sprintf("broker %d is down", b.NodeID))
		}
	}
	if deadline, ok := ctx.Deadline(); ok { // leave time to show what the others say if one hangs
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4*3)
		defer cancel()
	}
	type answer struct {
		dirs []DataDir
		err  error
	}
	for _, a := range askLiveBrokers(members, func(b kmsg.DescribeClusterResponseBroker) (a answer) {
		a.dirs, a.err = DescribeDataDirs(ctx, client, b.NodeID, "")
		return a
	}) {
		dirs = append(dirs, a.dirs...)
		if a.err != nil {
			err = a.err
			warnings = append(warnings, a.err.Error())
		}
	}
	if len(dirs) == 0 && len(warnings) > 0 {
		return nil, nil, cmp.Or(err, fmt.Errorf("%s; start it first", warnings[0]))
	}
	return dirs, warnings, nil
}

func chooseMembers(ctx context.Context, seed kmsg.Requestor, brokers []int32) ([]kmsg.DescribeClusterResponseBroker, error) {
	members, err := DescribeMembers(ctx, seed)
	if err != nil {
		return nil, err
	}
	for _, id := range brokers {
		if !slices.ContainsFunc(members.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == id }) {
			return nil, fmt.Errorf("there is no broker %d; moldau cluster brokers lists them", id)
		}
	}
	return slices.DeleteFunc(members.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool {
		return len(brokers) > 0 && !slices.Contains(brokers, b.NodeID)
	}), nil
}

// DescribeDataDirs returns the directories of one broker. drain is as in balance.DirsQuery.
func DescribeDataDirs(ctx context.Context, client *kgo.Client, broker int32, drain string) ([]DataDir, error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // none; nil stands for all
	balance.DirsQueryField.Set(&req.UnknownTags, balance.DirsQuery{Fresh: true, Drain: drain})
	described, reports, err := requestDirs(ctx, client, broker, req)
	if err == nil && reports == nil {
		described, _, err = requestDirs(ctx, client, broker, kmsg.NewPtrDescribeLogDirsRequest())
	}
	if err != nil {
		return nil, fmt.Errorf("describing the directories of broker %d: %w", broker, err)
	}
	dirs := make([]DataDir, len(described))
	for i, d := range described {
		dir := DataDir{Broker: broker, TotalBytes: d.TotalBytes, FreeBytes: d.UsableBytes, Detailed: reports != nil}
		if dir.Detailed {
			dir.DirReport = reportOf(*reports, d.Dir)
		} else {
			dir.DirReport = deriveReport(d, described)
		}
		dir.State = dirState(d, &dir.DirReport)
		dirs[i] = dir
	}
	return dirs, nil
}

func requestDirs(ctx context.Context, client *kgo.Client, broker int32, req kmsg.Request) ([]kmsg.DescribeLogDirsResponseDir, *[]balance.DirReport, error) {
	answer, err := client.Broker(int(broker)).RetriableRequest(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	resp := answer.(*kmsg.DescribeLogDirsResponse)
	reports, err := balance.DirsField.Get(&resp.UnknownTags)
	return resp.Dirs, reports, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), err)
}

// reportOf returns the report on a directory, which is empty if that is offline.
func reportOf(reports []balance.DirReport, dir string) balance.DirReport {
	for _, r := range reports {
		if r.Dir == dir {
			return r
		}
	}
	return balance.DirReport{Dir: dir}
}

// deriveReport fills in as much as Kafka's protocol tells.
func deriveReport(d kmsg.DescribeLogDirsResponseDir, all []kmsg.DescribeLogDirsResponseDir) balance.DirReport {
	copies := futureReplicas(all)
	r := balance.DirReport{Dir: d.Dir, Cordoned: d.IsCordoned, Full: isFull(d)}
	for _, t := range d.Topics {
		for _, p := range t.Partitions {
			if p.IsFuture {
				continue
			}
			r.Replicas++
			r.ReplicaBytes += p.Size
			if future, moving := copies[TopicPartition{Topic: t.Topic, Partition: p.Partition}]; moving {
				left := max(p.Size-future.bytes, 0)
				r.Moves = append(r.Moves, balance.DirMove{Topic: t.Topic, Partition: p.Partition, To: future.dir, Bytes: p.Size, BytesLeft: left, Reason: balance.Requested})
			}
		}
	}
	return r
}

type futureReplica struct {
	dir   string
	bytes int64
}

func futureReplicas(all []kmsg.DescribeLogDirsResponseDir) map[TopicPartition]futureReplica {
	copies := map[TopicPartition]futureReplica{}
	for _, d := range all {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if p.IsFuture {
					copies[TopicPartition{Topic: t.Topic, Partition: p.Partition}] = futureReplica{dir: d.Dir, bytes: p.Size}
				}
			}
		}
	}
	return copies
}

func dirState(d kmsg.DescribeLogDirsResponseDir, r *balance.DirReport) string {
	switch {
	case d.ErrorCode != 0:
		return DirOffline
	case r.Emptied():
		return DirDrained
	case r.Drain:
		return DirDraining
	case r.Full:
		return DirFull
	case r.Cordoned:
		return DirCordoned
	}
	return DirOK
}

// CountDirMoves returns how many replicas are moving between the directories of the brokers that say so in time.
func CountDirMoves(ctx context.Context, client *kgo.Client) (count int) {
	ctx, cancel := context.WithTimeout(ctx, measurePatience)
	defer cancel()
	members, err := DescribeMembers(ctx, client)
	if err != nil {
		return 0
	}
	for _, b := range describeDirs(ctx, client, members.Brokers, nil) {
		for _, r := range b.details {
			count += len(r.Moves)
		}
	}
	return count
}
