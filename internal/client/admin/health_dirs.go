package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// roomMin is the room that a broker wants on a disk before it accepts writes again that it refused for want of room.
const roomMin = 48 << 20

// brokerDirs is what a broker says about its data directories.
type brokerDirs struct {
	broker  kmsg.DescribeClusterResponseBroker
	dirs    []kmsg.DescribeLogDirsResponseDir
	aside   []aside.Replica
	report  wire.DiskReport     // zero from Apache Kafka and older releases
	tiering wire.TieringReport  // zero from those too, and if it was not asked for
	details []balance.DirReport // empty from those too
	faults  []aside.Fault
	err     error
	denied  error // of the whole response
	// largest has the largest topic of each directory that is low on space, if that is known.
	largest map[string]topicSize
}

type topicSize struct {
	topic string
	bytes int64
}

// TroubledDir is a data directory that takes no records.
type TroubledDir struct {
	Broker      int32  `json:"broker"`
	Dir         string `json:"dir"`
	UsableBytes int64  `json:"usable_bytes" doc:"-1 if the directory has failed."`
}

// describeDirs asks all brokers that are up at once. tiering may be nil.
func describeDirs(ctx context.Context, client *kgo.Client, members []kmsg.DescribeClusterResponseBroker, tiering *wire.TieringQuery) []brokerDirs {
	return askLiveBrokers(members, func(b kmsg.DescribeClusterResponseBroker) brokerDirs {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // none; nil stands for all
		aside.ListField.Set(&req.UnknownTags, nil)
		wire.DiskReportField.Set(&req.UnknownTags, wire.DiskReport{})
		balance.DirsQueryField.Set(&req.UnknownTags, balance.DirsQuery{})
		if tiering != nil {
			wire.TieringQueryField.Set(&req.UnknownTags, *tiering)
		}
		resp, err := req.RequestWith(ctx, client.Broker(int(b.NodeID)))
		if err != nil {
			return brokerDirs{broker: b, err: err}
		}
		list, err := asideOf(resp)
		report, reportErr := wire.DiskReportField.Get(&resp.UnknownTags)
		tiered, tieredErr := wire.TieringReportField.Get(&resp.UnknownTags)
		details, detailsErr := balance.DirsField.Get(&resp.UnknownTags)
		return brokerDirs{
			details: orZero(details),
			broker:  b,
			dirs:    resp.Dirs,
			aside:   list,
			faults:  faultsOf(resp),
			report:  orZero(report),
			tiering: orZero(tiered),
			err:     errors.Join(err, reportErr, tieredErr, detailsErr),
			denied:  kerr.ErrorForCode(resp.ErrorCode),
		}
	})
}

// Disk is the space of the volumes that hold a broker's data directories, in bytes.
type Disk struct {
	Used, Total int64
	FullIn      *time.Duration // of the first that will be, if that is known
}

// DescribeDisks returns the disks of the brokers that report them. Unless a broker says which directories
// share a volume, those with equal figures are taken to.
func DescribeDisks(ctx context.Context, client *kgo.Client, members []kmsg.DescribeClusterResponseBroker) map[int32]Disk {
	disks := make(map[int32]Disk)
	for _, b := range describeDirs(ctx, client, members, nil) {
		sum := Disk{FullIn: firstFull(b.details)}
		for i, d := range b.dirs {
			counted := slices.ContainsFunc(b.dirs[:i], func(other kmsg.DescribeLogDirsResponseDir) bool { return b.shareVolume(d, other) })
			if d.ErrorCode == 0 && d.TotalBytes > 0 && !counted {
				sum.Used += d.TotalBytes - d.UsableBytes
				sum.Total += d.TotalBytes
				disks[b.broker.NodeID] = sum
			}
		}
	}
	return disks
}

func (b *brokerDirs) shareVolume(d, other kmsg.DescribeLogDirsResponseDir) bool {
	if len(b.details) > 0 {
		return slices.Contains(reportOf(b.details, d.Dir).SharesDisk, other.Dir)
	}
	return d.TotalBytes == other.TotalBytes && d.UsableBytes == other.UsableBytes
}

// readDirs is describeDirs with the largest topics, for the advice on a disk that is low on space.
func (e *examiner) readDirs(ctx context.Context, members []kmsg.DescribeClusterResponseBroker) []brokerDirs {
	all := describeDirs(ctx, e.client, members, e.tieringQuery(ctx))
	for i, b := range all {
		for _, d := range b.dirs {
			if isFull(d) || freePercent(d) < e.MinFreePercent || fillsSoon(reportOf(b.details, d.Dir)) {
				all[i].largest = largestTopics(ctx, e.client, b.broker.NodeID)
				break
			}
		}
	}
	return all
}

// largestTopics returns the largest topic of each directory of a broker, except internal ones and those
// that the caller may not describe, which brokers list with their directories all the same.
func largestTopics(ctx context.Context, client *kgo.Client, broker int32) map[string]topicSize {
	// After an error the advice does without.
	dirs, _ := kadm.NewClient(client).DescribeBrokerLogDirs(ctx, broker, nil)
	visible, _ := kadm.NewClient(client).ListTopics(ctx)
	largest := make(map[string]topicSize)
	for name, dir := range dirs {
		sizes := make(map[string]int64)
		dir.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if !visible.Has(p.Topic) || strings.HasPrefix(p.Topic, "__") {
				return
			}
			if sizes[p.Topic] += p.Size; sizes[p.Topic] > largest[name].bytes {
				largest[name] = topicSize{p.Topic, sizes[p.Topic]}
			}
		})
	}
	return largest
}

func isFull(d kmsg.DescribeLogDirsResponseDir) bool {
	return d.ErrorCode == 0 && d.UsableBytes >= 0 && d.UsableBytes < roomMin // -1 if the broker does not report it
}

// freePercent is +Inf if the free space is unknown.
func freePercent(d kmsg.DescribeLogDirsResponseDir) float64 {
	if d.ErrorCode != 0 || d.UsableBytes < 0 || d.TotalBytes <= 0 {
		return math.Inf(1)
	}
	return 100 * float64(d.UsableBytes) / float64(d.TotalBytes)
}

func (h *Health) checkDisks(v *Cluster, minFreePercent float64) {
	lowest := math.Inf(1)
	var details []balance.DirReport
	for _, b := range v.dirs {
		details = append(details, b.details...)
		h.judgeDrains(b)
		for _, d := range b.dirs {
			h.judgeDir(v, b, d, minFreePercent)
			lowest = min(lowest, freePercent(d))
		}
	}
	if math.IsInf(lowest, 1) {
		h.skipCheck("disks", "no broker reports its free space")
		return
	}
	summary := fmt.Sprintf("the fullest has %.0f%% free", math.Floor(lowest))
	if left := firstFull(details); left != nil {
		summary += ", and the first will be full in " + prose.Duration(*left)
	}
	h.closeCheck("disks", summary)
}

func (h *Health) judgeDir(v *Cluster, b brokerDirs, d kmsg.DescribeLogDirsResponseDir, minFreePercent float64) {
	at := fmt.Sprintf("the data directory %s of broker %d", d.Dir, b.broker.NodeID)
	switch details := reportOf(b.details, d.Dir); {
	case d.ErrorCode != 0:
		h.FailedDirs = append(h.FailedDirs, TroubledDir{b.broker.NodeID, d.Dir, -1})
		h.wrong(fmt.Sprintf("%s has failed (%s)", at, ErrorName(kerr.ErrorForCode(d.ErrorCode))), "check the broker's log for the cause, repair the disk, and restart the broker")
	case isFull(d):
		h.FullDirs = append(h.FullDirs, TroubledDir{b.broker.NodeID, d.Dir, d.UsableBytes})
		h.wrong(fmt.Sprintf("%s has %d MiB left: writes are rejected when a disk is full", at, d.UsableBytes>>20), v.freeSpace(b.largest[d.Dir]))
	case details.Full:
		h.FullDirs = append(h.FullDirs, TroubledDir{b.broker.NodeID, d.Dir, d.UsableBytes})
		h.wrong(at+" rejects writes although bytes are free: it is short of inodes or over a quota",
			"check df -i and the broker's log; delete topics or other files, or make the disk larger")
	case fillsSoon(details):
		h.warn(at+" "+growthText(details), v.freeSpace(b.largest[d.Dir]))
	case freePercent(d) < minFreePercent:
		h.warn(fmt.Sprintf("%s has %s free, %.1f%% of its disk", at, prose.Bytes(d.UsableBytes), freePercent(d)), v.freeSpace(b.largest[d.Dir]))
	}
}

// freeSpace says how to make room in a directory.
func (v *Cluster) freeSpace(largest topicSize) string {
	if largest.topic == "" {
		return "delete topics, shorten their retention, or make the disk larger"
	}
	if v.isTiered(largest.topic) { // retention.bytes would delete from the bucket
		return fmt.Sprintf("make the disk larger or remove other files from it; the largest topic there, %s (%s), is tiered, and leaves the disk "+
			"once it is uploaded: moldau topic describe %[1]s shows what holds that up", largest.topic, prose.Bytes(largest.bytes))
	}
	return fmt.Sprintf("make the disk larger or remove other files from it; or keep less of %s, the largest topic there (%s): "+
		"moldau topic alter %[1]s -c retention.bytes=BYTES_PER_PARTITION deletes whole segments, and moldau topic trim %[1]s --before end "+
		"the newest one too; neither applies to a topic that is only compacted", largest.topic, prose.Bytes(largest.bytes))
}
