package oracle

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The timestamps of ListOffsets that stand for a place in the log.
const (
	latest          = -1
	earliest        = -2
	maxTimestamp    = -3
	earliestLocal   = -4
	latestTiered    = -5
	earliestPending = -6
)

const (
	tiered          = "remote.storage.enable"
	paused          = "remote.log.copy.disable"
	deleteOnDisable = "remote.log.delete.on.disable"
)

func TestTieredStorageAnswersAsKafka(t *testing.T) {
	against(t, "MOLDAU_TIERED_BOOTSTRAP", startTiered, func(t *testing.T, address string) {
		s := newSuite(t, address)
		s.createTiered()
		s.alterTiered()
		s.readTiered()
		s.pauseAndDisable()
		s.checkRecording(tieredDir, []int16{1, 2, 19, 21, 23, 32, 33, 44}, tieredDifferences)
	})
}

func startTiered(t *testing.T) string {
	shared, err := os.ReadFile(filepath.Join(tieredDir, "server.properties"))
	if err != nil {
		t.Fatal(err)
	}
	bucket := strings.TrimPrefix(filepath.ToSlash(t.TempDir()), "/")
	return startBrokerWith(t, string(shared)+"remote.storage.url=file:///"+bucket+"\n")
}

const tieredDir = "testdata/tiered"

// createTiered validates new topics with each combination of settings that has a rule.
func (s *suite) createTiered() {
	for _, configs := range []string{
		"",
		"cleanup.policy=compact",
		"cleanup.policy=compact,delete",
		"cleanup.policy=",
		"cleanup.policy= retention.ms=10 local.retention.ms=11",
		"retention.ms=10 local.retention.ms=10",
		"retention.ms=10 local.retention.ms=11",
		"retention.ms=10 local.retention.ms=-1",
		"retention.ms=-1 local.retention.ms=-1",
		"local.retention.ms=604800001",
		"local.retention.ms=-3",
		"retention.bytes=10 local.retention.bytes=10",
		"retention.bytes=10 local.retention.bytes=11",
		"retention.bytes=10 local.retention.bytes=-1",
		"retention.bytes=0 local.retention.bytes=1",
		"retention.bytes=-5 local.retention.bytes=1",
		"local.retention.bytes=0",
		paused + "=true",
		paused + "=true retention.ms=10 local.retention.ms=10",
		paused + "=true retention.ms=10 local.retention.ms=9",
		paused + "=true local.retention.bytes=-1",
		paused + "=true local.retention.bytes=9",
		deleteOnDisable + "=true",
		tiered + "=false retention.ms=10 local.retention.ms=11",
		tiered + "=false " + paused + "=true local.retention.ms=9",
	} {
		if !strings.HasPrefix(configs, tiered) {
			configs = strings.TrimSpace(tiered + "=true " + configs)
		}
		req := createTopics(newTopic(s.topic("checked"), 1, 1, namesAndValues(configs)...))
		req.ValidateOnly = true
		s.ask(configs, at(4, req))
	}
}

// namesAndValues splits "a=1 b=2" into names and values in turn.
func namesAndValues(configs string) (list []string) {
	for _, config := range strings.Fields(configs) {
		name, value, _ := strings.Cut(config, "=")
		list = append(list, name, value)
	}
	return list
}

// altering returns the request that sets "a=1 b=2" for a topic. A name without a value is deleted.
func (s *suite) altering(topic, configs string) *kmsg.IncrementalAlterConfigsRequest {
	var changes []change
	for _, config := range strings.Fields(configs) {
		if name, value, ok := strings.Cut(config, "="); ok {
			changes = append(changes, change{name: name, op: set, value: value})
		} else {
			changes = append(changes, change{name: name, op: del, value: "(null)"})
		}
	}
	return alter(kmsg.ConfigResourceTypeTopic, s.topic(topic), changes...)
}

// reconfigure alters a topic, and waits until the broker has the first of the configs.
func (s *suite) reconfigure(topic, configs string) {
	s.t.Helper()
	if r := s.quiet(at(1, s.altering(topic, configs))).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
		s.t.Fatalf("%s of %s: error %d", configs, topic, r.ErrorCode)
	}
	first := namesAndValues(configs)
	s.settle(kmsg.ConfigResourceTypeTopic, s.topic(topic), first[0], first[1])
}

// alterTiered validates changes of a tiered topic, above all the ways to turn tiering off.
func (s *suite) alterTiered() {
	const topic = "altered"
	s.make(topic, 1, tiered, "true", "local.retention.ms", "1000")
	s.good(1, "the settings of a topic", describe(kmsg.ConfigResourceTypeTopic, s.topic(topic),
		tiered, paused, deleteOnDisable, "local.retention.ms", "local.retention.bytes"))
	s.good(1, "the defaults of a broker", describe(kmsg.ConfigResourceTypeBroker, fmt.Sprint(s.d.node),
		"remote.log.storage.system.enable", "remote.fetch.max.wait.ms", "remote.list.offsets.request.timeout.ms",
		"remote.log.manager.copy.max.bytes.per.second", "remote.log.manager.fetch.max.bytes.per.second",
		"remote.log.manager.copier.thread.pool.size", "log.local.retention.ms", "log.local.retention.bytes"))
	for _, configs := range []string{
		tiered + "=false",
		tiered,
		tiered + "=false " + deleteOnDisable + "=true",
		tiered + " " + deleteOnDisable + "=true",
		tiered + "=false " + paused + "=true",
		paused + "=true",
		paused + "=true local.retention.ms",
		"retention.ms=999",
		"cleanup.policy=compact",
	} {
		req := s.altering(topic, configs)
		req.ValidateOnly = true
		s.ask(configs, at(1, req))
	}
	for _, configs := range []string{"", "retention.ms=-1", tiered + "=true", deleteOnDisable + "=true"} {
		req := replace(kmsg.ConfigResourceTypeTopic, s.topic(topic), namesAndValues(configs)...)
		req.ValidateOnly = true
		s.ask("only {"+configs+"}", at(2, req))
	}
}

// makeTiered creates a topic that keeps everything, in which each batch of fill has a segment.
func (s *suite) makeTiered(topic string) {
	s.t.Helper()
	s.make(topic, 1, tiered, "true", "retention.ms", "-1", "segment.bytes", "1048576")
}

// fill appends a batch of five records for each of the times, which count minutes.
func (s *suite) fill(topic string, minutes ...int64) {
	s.t.Helper()
	for _, minute := range minutes {
		b := batch{first: firstTime + minute*60_000, records: slices.Repeat([]record{{value: make([]byte, 120_000)}}, 5)}
		resp := s.quiet(at(9, s.produceTo(topic, b.encode()))).(*kmsg.ProduceResponse)
		if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
			s.t.Fatalf("writing to %s: error %d", topic, code)
		}
	}
}

// awaitOffset waits until ListOffsets returns an offset for a timestamp.
func (s *suite) awaitOffset(topic string, timestamp, want int64) {
	s.t.Helper()
	for deadline := time.Now().Add(3 * answerTimeout); ; time.Sleep(50 * time.Millisecond) {
		p := s.quiet(at(11, s.offsetsOf(topic, 0, timestamp))).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		if p.ErrorCode == 0 && p.Offset == want {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("offset %d of %s is %d with error %d, want %d", timestamp, topic, p.Offset, p.ErrorCode, want)
		}
	}
}

// recordOffsets records every special offset, and a fetch from each of the offsets.
func (s *suite) recordOffsets(topic, state string, offsets ...int64) {
	s.t.Helper()
	for _, timestamp := range []int64{earliest, earliestLocal, latestTiered, earliestPending, latest, maxTimestamp} {
		s.good(11, state+": offset "+itoa(timestamp), s.offsetsOf(topic, 0, timestamp))
	}
	for _, offset := range offsets {
		s.ask(state+": from "+itoa(offset), at(13, s.fetchBatch(topic, offset)))
	}
}

// fetchBatch asks for one batch, and leaves time for the bucket if there is one at the offset.
func (s *suite) fetchBatch(topic string, offset int64) *kmsg.FetchRequest {
	req := s.fetchFrom(topic, 0, offset)
	req.MaxWaitMillis = 10_000
	req.Topics[0].Partitions[0].PartitionMaxBytes = 1
	return req
}

// readTiered follows a partition whose records move to the bucket, and are then deleted.
func (s *suite) readTiered() {
	const topic = "tiered"
	s.makeTiered(topic)
	s.recordOffsets(topic, "empty")

	s.fill(topic, 0, 1, 9, 3, 4, 5, 6) // the highest timestamp is in the bucket
	s.awaitOffset(topic, latestTiered, 29)
	s.recordOffsets(topic, "uploaded", 0)

	s.reconfigure(topic, "local.retention.bytes=500000")
	s.awaitOffset(topic, earliestLocal, 30)
	s.recordOffsets(topic, "one local segment", -1, 0, 7, 29, 30, 36)
	s.searchTiered(topic)

	s.reconfigure(topic, "local.retention.ms=1")
	s.awaitOffset(topic, earliestLocal, 35)
	s.recordOffsets(topic, "no local record", 0, 34)
	if !reference { // an expected difference would allow any offset
		s.awaitOffset(topic, maxTimestamp, 14)
	}

	s.good(2, "within a batch in the bucket", s.deleteUpTo(topic, 0, 12))
	s.recordOffsets(topic, "trimmed", 0, 11, 12)
	s.good(11, "trimmed: a time before the start", s.offsetsOf(topic, 0, firstTime))
	s.bad(2, "beyond the end", s.deleteUpTo(topic, 0, 36))
	s.good(2, "everything", s.deleteUpTo(topic, 0, -1))
	s.good(11, "emptied: offset -2", s.offsetsOf(topic, 0, earliest))
	s.bad(13, "emptied: from 34", s.fetchBatch(topic, 34))
}

// searchTiered asks for what is in the bucket in other ways than by offset.
func (s *suite) searchTiered(topic string) {
	for _, ms := range []int64{-1, 0, 2500, 60_000, 5 * 60_000, 9*60_000 + 4000, 9*60_000 + 4001} {
		s.good(11, "the time "+itoa(ms), s.offsetsOf(topic, 0, firstTime+ms))
	}
	for v := int16(7); v < 11; v++ {
		for _, timestamp := range []int64{earliestLocal, latestTiered, earliestPending} {
			s.ask("offset "+itoa(timestamp), at(v, s.offsetsOf(topic, 0, timestamp)))
		}
	}
	committed := s.fetchBatch(topic, 5)
	committed.IsolationLevel = 1
	s.good(13, "read committed", committed)
	s.good(4, "the oldest version", s.fetchBatch(topic, 5))

	epoch := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: s.topic(topic), Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{epoch}}}
	s.good(4, "an epoch that began in the bucket", req)
}

func (s *suite) pauseAndDisable() {
	const topic = "disabled"
	s.makeTiered(topic)
	s.reconfigure(topic, "local.retention.bytes=500000")
	s.fill(topic, 0, 1, 2)
	s.awaitOffset(topic, earliestLocal, 10)

	s.reconfigure(topic, paused+"=true local.retention.bytes=-2")
	s.fill(topic, 3, 4)
	s.recordOffsets(topic, "paused", 0, 10)

	s.reconfigure(topic, paused+"=false")
	s.awaitOffset(topic, latestTiered, 19)
	s.recordOffsets(topic, "resumed", 0)

	s.reconfigure(topic, tiered+"=false "+deleteOnDisable+"=true")
	s.awaitOffset(topic, earliest, 10)
	s.recordOffsets(topic, "disabled", 0, 9, 10)

	s.reconfigure(topic, tiered+"=true local.retention.bytes=500000")
	s.awaitOffset(topic, earliestLocal, 20)
	s.recordOffsets(topic, "enabled again", 9) // Apache Kafka has rejected a fetch from 10 here, its own log start offset
}
