package broker

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

var monitored = slices.Concat(anyHTTPPort, []string{"offsets.topic.num.partitions", "1", "transaction.state.log.num.partitions", "1"})

func startMonitored(t *testing.T, settings ...string) *cluster {
	c := newCluster(t)
	c.addSettings(slices.Concat(monitored, settings)...)
	c.start(0, 1, 2)
	return c
}

// commitOffsets commits one offset for each of a topic's first partitions.
func commitOffsets(t *testing.T, cl *kgo.Client, group, topic string, at ...int64) {
	t.Helper()
	var offsets kadm.Offsets
	for p, offset := range at {
		offsets.AddOffset(topic, int32(p), offset, -1)
	}
	wait.NoError(t, func() error { return kadm.NewClient(cl).CommitAllOffsets(t.Context(), group, offsets) })
}

func (c *cluster) coordinator() int {
	p, _ := c.nodes[c.leading()].metadata.Image().Partition(ids.TopicPartition{Topic: "__consumer_offsets"})
	return int(p.Leader) - 1
}

// startSecured returns a node with TLS and SASL, to which a client has logged in.
func startSecured(t *testing.T) *Broker {
	stores := newStores(t, newAuthority(t, "ca"), "127.0.0.1")
	h := newHarness(t, slices.Concat(anyHTTPPort, stores.settings(), saslSettings("listener.security.protocol.map", "PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT"))...)
	n := h.AddNode(1, inproc.Combined)
	h.StartNodes(n)
	if err := h.clientAt(n.Addr, kgo.Dialer(dialTLS(stores.open())), kgo.SASL(scram256("admin", "first"))).Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	b, _ := n.Broker()
	return b
}

// startWithTieredTopic returns a node with a backup that has uploaded one record, and has deleted its local copy.
func startWithTieredTopic(t *testing.T) *Broker {
	h := newHarness(t, slices.Concat(anyHTTPPort, []string{
		"backup.enable", "true", "remote.storage.url", "file://" + t.TempDir(), "log.retention.check.interval.ms", "100",
	})...)
	n := h.AddNode(1, inproc.Combined)
	h.StartNodes(n)
	cl := h.clientAt(n.Addr, kgo.DefaultProduceTopic("t"))
	configs := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1")}
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, configs, "t"); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	b, _ := n.Broker()
	awaitSum(t, series{
		`moldau_remote_log_objects{topic="t"}`:      1,
		`moldau_remote_copy_lag_bytes{topic="t"}`:   0,
		`moldau_remote_failing_replicas{topic="t"}`: 0,
		`moldau_topic_size_bytes{topic="t"}`:        0,
		"moldau_remote_copy_objects_total":          1,
		"moldau_bucket_failing":                     0,
	}, b)
	return b
}

func TestEveryNamedMetricExists(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startMonitored(t, "metrics.per.partition.enable", "true")
		c.create("t", 1)
		c.write("t", 1, 2)
		commitOffsets(t, c.client(0), "g", "t", 1)
		commitOffsets(t, c.client(0), "ahead", "t", 5)
		awaitSum(t, series{`moldau_group_missed_records{group="ahead",reason="beyond_end",topic="t"}`: 3}, c.nodes[:]...)
		_, _ = kadm.NewClient(c.client(0)).DeleteTopic(t.Context(), "missing") // for an error to count
		awaitSum(t, series{`moldau_group_lag_records{group="g",topic="t"}`: 1}, c.nodes[:]...)
		live := map[string]bool{}
		for name := range scrapeAll(t, append(c.nodes[:], startSecured(t), startStuckQueue(t), startWithTieredTopic(t), startWithStrayRecord(t))...) {
			name, _, _ = strings.Cut(name, "{")
			live[name], live[strings.TrimSuffix(name, "_bucket")] = true, true
		}
		metricName := regexp.MustCompile(`\b(moldau|process|go)_[a-z0-9_]*[a-z0-9]\b`)
		for _, path := range []string{"docs/reference/metrics.md", "docs/operate/runbook.md", "deploy/prometheus/alerts.yml", "deploy/grafana/moldau.json"} {
			text, err := os.ReadFile("../../" + path)
			names := metricName.FindAllString(string(text), -1)
			if len(names) == 0 {
				t.Errorf("%s names no metric: %v", path, err)
			}
			for _, name := range names {
				if !live[name] {
					t.Errorf("%s names %s, which no node exports", path, name)
				}
			}
		}
	})
}

// Each node leads one partition, so the coordinator has to ask the others.
func TestLagOnACluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startMonitored(t, "metrics.per.partition.enable", "true")
		cl := c.client(0, c.seeds(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))
		adm, began := kadm.NewClient(cl), time.Now()
		_, err := adm.CreateTopic(t.Context(), 3, 1, nil, "t")
		c.must(err)
		var records []*kgo.Record
		for p := range 3 {
			for offset := range 10 { // 100 - 10p - offset hours old
				records = append(records, &kgo.Record{Topic: "t", Partition: int32(p), Timestamp: began.Add(time.Duration(10*p+offset-100) * time.Hour)})
			}
		}
		c.must(cl.ProduceSync(t.Context(), records...).FirstErr())
		commitOffsets(t, cl, "g", "t", 3, 0, 9)
		commitOffsets(t, cl, "done\xff", "t", 10, 10, 99)
		const lag, done = `moldau_group_lag_records{group="g",topic="t"}`, `moldau_group_lag_seconds{group="\"done\\xff\"",topic="t"}`
		check := func(stale float64) {
			t.Helper()
			awaitSum(t, series{lag: 18, done: 0, `moldau_groups{state="Empty"}`: 2, "moldau_group_lag_stale_offsets": stale}, c.nodes[:]...)
			got := scrapeAll(t, c.nodes[:]...)
			for name, hours := range map[string]float64{
				`lag_seconds{group="g",`: 97, `partition_lag_seconds{group="g",partition="1",`: 90, `partition_lag_seconds{group="g",partition="2",`: 71,
			} {
				if extra := got["moldau_group_"+name+`topic="t"}`] - hours*3600; extra < 0 || extra > time.Since(began).Seconds()+1 {
					t.Errorf("%s is %v s more than %v hours", name, extra, hours)
				}
			}
		}
		check(0)

		away := (c.coordinator() + 1) % 3
		c.stop(away)
		check(2) // the last values of its partition stay
		c.start(away)
		check(0)
		before := c.coordinator()
		c.stop(before)
		c.start(before)
		check(0)

		wait.NoError(t, func() error { _, err := adm.DeleteGroup(t.Context(), "g"); return err })
		awaitSum(t, series{lag: absent, `moldau_group_members{group="g"}`: absent, done: 0}, c.nodes[:]...)
		_, err = adm.DeleteTopic(t.Context(), "t")
		c.must(err)
		awaitSum(t, series{done: absent, `moldau_topic_size_bytes{topic="t"}`: absent}, c.nodes[:]...)
	})
}

func TestReplicationMetricsFollowAFailure(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startMonitored(t)
		c.create("t", 3)
		c.write("t", 3, 5)
		down := (c.leading() + 1) % 3 // not the active controller, which would take its counters along
		c.createOn("lone", []int32{int32(down + 1)})
		c.inSync(0, "t", 3)
		size := scrape(t, c.nodes[0])[`moldau_topic_size_bytes{topic="t"}`]
		awaitSum(t, series{
			"moldau_replicas": 10, "moldau_led_partitions": 4, "moldau_under_replicated_partitions": 0, "moldau_at_min_isr_partitions": 1,
			"moldau_cluster_offline_partitions": 0, "moldau_cluster_partitions": 4, "moldau_controller_isr_shrinks_total": 0,
			`moldau_topic_produced_records_total{topic="t"}`: 15, `moldau_topic_produced_bytes_total{topic="t"}`: size,
			`moldau_topic_replication_received_bytes_total{topic="t"}`: 2 * size, `moldau_topic_replication_sent_bytes_total{topic="t"}`: 2 * size,
			`moldau_topic_fetched_bytes_total{topic="t"}`: 0, `moldau_partition_high_watermark{partition="0",topic="t"}`: absent,
		}, c.nodes[:]...)
		c.stop(down)
		awaitSum(t, series{
			"moldau_led_partitions": 3, "moldau_under_replicated_partitions": 3, "moldau_at_min_isr_partitions": 3, "moldau_under_min_isr_partitions": 0,
			"moldau_cluster_offline_partitions": 1, `moldau_cluster_brokers{state="fenced"}`: 1, "moldau_controller_isr_shrinks_total": 4,
			"moldau_controller_unclean_leader_elections_total": 0,
		}, c.nodes[:]...)
		if n := catchingUp(c.nodes[(down+1)%3].metadata.Image().HostedBy(ids.NodeID(down + 1))); n != 3 {
			t.Errorf("%d replicas have to catch up, want 3", n)
		}
	})
}

func startSingle(t *testing.T, fsys vfs.FS) *Broker {
	var pairs [][2]string
	for pair := range slices.Chunk(monitored, 2) {
		pairs = append(pairs, [2]string(pair))
	}
	b := started(t, fsys, pairs...)
	t.Cleanup(func() { stopped(t, b) })
	return b
}

func TestRequestAndTransactionMetrics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startSingle(t, vfs.NewMem())
		cl := clientOf(t, b, kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50*time.Millisecond))
		defer cl.Close()
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryCommit} {
			if err := cl.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := cl.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			awaitSum(t, series{`moldau_transactions_open{state="ongoing"}`: 1, "moldau_transactional_ids": 1}, b)
			awaitAbove(t, b, `moldau_topic_stable_offset_stall_seconds{topic="t"}`, 0)
			if err := cl.EndTransaction(t.Context(), end); err != nil {
				t.Fatal(err)
			}
		}
		commitOffsets(t, cl, "g", "t", 5) // only the last marker is left
		awaitSum(t, series{
			`moldau_transactions_completed_total{outcome="commit"}`: 2, `moldau_transactions_completed_total{outcome="abort"}`: 1,
			`moldau_topic_produced_records_total{topic="t"}`: 3, `moldau_topic_stable_offset_stall_seconds{topic="t"}`: 0,
			`moldau_group_lag_records{group="g",topic="t"}`: 1, `moldau_group_lag_seconds{group="g",topic="t"}`: 0,
			`moldau_coordinator_partitions{coordinator="transaction",state="active"}`: 1, "moldau_transaction_oldest_age_seconds": 0,
		}, b)

		probe := clientOf(t, b, kgo.SoftwareNameAndVersion("probe", "1.2"), kgo.ConsumeTopics("t"))
		for n := 0; n < 3; {
			n += probe.PollFetches(t.Context()).NumRecords()
		}
		bad := kmsg.NewPtrProduceRequest()
		bad.Topics = []kmsg.ProduceRequestTopic{{Topic: "missing", TopicID: [16]byte{1}, Partitions: []kmsg.ProduceRequestTopicPartition{{}}}}
		if _, err := probe.Broker(1).Request(t.Context(), bad); err != nil {
			t.Fatal(err)
		}
		_, _ = kadm.NewClient(probe).DeleteTopic(t.Context(), "missing")
		const errorsOf, connections = `moldau_request_errors_total{api=%q,error=%q,origin="client"}`, `moldau_connections{listener="PLAINTEXT",software="probe",version="1.2"}`
		got := scrape(t, b)
		got.expect(t, series{
			fmt.Sprintf(errorsOf, "Produce", "UNKNOWN_TOPIC_ID"): 1, fmt.Sprintf(errorsOf, "DeleteTopics", "UNKNOWN_TOPIC_OR_PARTITION"): 1,
			`moldau_request_duration_seconds_count{api="DeleteTopics",origin="client"}`: 1,
			`moldau_topic_fetched_bytes_total{topic="t"}`:                               got[`moldau_topic_size_bytes{topic="t"}`],
		})
		for _, name := range []string{connections, `moldau_fsync_duration_seconds_count{dir="/data"}`, "moldau_quorum_commit_duration_seconds_count"} {
			if got[name] == 0 {
				t.Errorf("%s is 0", name)
			}
		}
		probe.Close()
		awaitSum(t, series{connections: absent}, b)
	})
}

func TestScrapeWhileADiskHangs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewFault(vfs.NewMem())
		b := startSingle(t, disk)
		cl := clientOf(t, b, kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
		defer cl.Close()
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		hanging, released := make(chan struct{}, 1), make(chan struct{})
		defer close(released)
		disk.SetHook(func(e vfs.Event) {
			if e.Op == vfs.OpWrite && strings.Contains(e.Name, "/t-") {
				select {
				case hanging <- struct{}{}:
				default:
				}
				<-released
			}
		})
		cl.Produce(t.Context(), kgo.StringRecord("b"), nil)
		<-hanging
		awaitSum(t, series{`moldau_collector_up{collector="partitions"}`: 1, `moldau_topic_produced_records_total{topic="t"}`: 1}, b)
	})
}
