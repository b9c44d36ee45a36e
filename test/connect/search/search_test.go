//go:build manual && linux

package search

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/wait"
)

// load writes updates and tombstones until stop is closed, and returns each key's last value. The
// keys move on over time, so that later records do not hide the loss of earlier ones.
func (r *rig) load(stop <-chan struct{}) (last map[string]string, n int) {
	last = map[string]string{}
	for tick := time.Tick(50 * time.Millisecond); ; {
		select {
		case <-stop:
			return last, n
		case <-tick:
		}
		var records []*kgo.Record
		for range 50 {
			n++
			key, value := fmt.Sprint("key-", n/25+rand.N(20)), fmt.Sprintf(`{"n":%d}`, n)
			if last[key] = value; rand.N(5) == 0 {
				value = ""
				delete(last, key)
			}
			records = append(records, newRecord("products", key, value))
		}
		if err := r.client.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
			r.Error(err)
		}
	}
}

// indexed returns how many documents the server has written to the index of products.
func indexed() int {
	_, text := call("GET", *opensearch+"/products/_stats/indexing", "")
	var stats struct {
		All struct {
			Primaries struct {
				Indexing struct {
					Total int `json:"index_total"`
				}
			}
		} `json:"_all"`
	}
	_ = json.Unmarshal([]byte(text), &stats) // 0 until the index exists
	return stats.All.Primaries.Indexing.Total
}

// caughtUp reports whether a connector has committed the end of a topic.
func (r *rig) caughtUp(connector, topic string) bool {
	adm := kadm.NewClient(r.client)
	ends, endsErr := adm.ListEndOffsets(r.Context(), topic)
	committed, err := adm.FetchOffsets(r.Context(), "connect-"+connector)
	for partition, end := range ends[topic] {
		if committed[topic][partition].At != end.Offset {
			return false
		}
	}
	return err == nil && endsErr == nil
}

func TestLastValuesWithWorkersKilled(t *testing.T) {
	r := newRig(t, embedded.Topic("products", 4))
	workers := []*worker{r.startWorker(), r.startWorker()}
	r.create(workers[0], "products-search")

	loading, stop := context.WithCancel(t.Context())
	loaded := make(chan map[string]string, 1)
	defer func() { stop(); <-loaded }()
	go func() {
		defer close(loaded)
		last, n := r.load(loading.Done())
		t.Logf("wrote %d records, which leave %d keys", n, len(last))
		loaded <- last
	}()
	// The last round kills both, so that at least one kill hits a task that is writing.
	for _, victims := range [][]int{{0}, {1}, {0, 1}} {
		before := indexed()
		wait.Until(r, "the sink writes", func() bool { return indexed() > before+1000 })
		for _, i := range victims {
			workers[i].Kill()
		}
		for _, i := range victims {
			workers[i] = r.startWorker()
		}
	}
	stop()
	want := <-loaded
	wait.Until(r, "the sink has caught up", func() bool { return r.caughtUp("products-search", "products") })
	got := documents("products")
	if !maps.Equal(got, want) {
		t.Errorf("the index has %d documents, want %d", len(got), len(want))
		maps.DeleteFunc(want, func(key, value string) bool { return got[key] == value })
		t.Errorf("these are missing or different: %.2000s", fmt.Sprint(want))
	}
}

func TestAgainstTheServer(t *testing.T) {
	r := newRig(t, embedded.Topic("Mixed", 1), embedded.Topic("typed", 1), embedded.Topic("blocked", 1), embedded.Topic("aliased", 1))
	w := r.startWorker()
	for name, check := range map[string]func(*rig, *worker){"items": checkItems, "mapping": checkMapping, "faults of the index": checkIndexFaults} {
		t.Run(name, func(t *testing.T) { check(&rig{t, r.broker, r.client}, w) })
	}
}

func checkItems(r *rig, w *worker) {
	odd, longest := "\"}}\n{\"delete\":{\"_id\":\"a/../b?c é", strings.Repeat("k", 512)
	for _, record := range [][2]string{
		{"absent", ""}, {"a", `{"n":1}`}, {"text", `{"n":"one"}`}, {odd, `{"n":2}`}, {longest, `{"n":3}`}, {longest + "k", `{"n":4}`},
		{"huge", `{"s":"` + strings.Repeat("x", 300<<10) + `"}`}, {"meta", `{"_id":"b"}`}, {"a", `{"n":5}`},
	} {
		r.produce("Mixed", record[0], record[1])
	}
	// The second connector writes the same records again, and meets version conflicts.
	for _, name := range []string{"first", "again"} {
		r.create(w, name, "topics=Mixed", "errors.deadletterqueue.topic.name=dead-"+name, "connector.class=io.aiven.kafka.connect.opensearch.OpensearchSinkConnector")
		wait.Until(r, "the sink has caught up", func() bool { return r.caughtUp(name, "Mixed") })
		if got, want := documents("mixed"), (map[string]string{"a": `{"n":5}`, odd: `{"n":2}`, longest: `{"n":3}`}); !maps.Equal(got, want) {
			r.Errorf("%s: the index has %q, want %q", name, got, want)
		}
		r.checkDeadLetters("dead-"+name, map[string]string{"text": "field [n]", longest + "k": "513 bytes", "huge": "413", "meta": "_id"})
	}
	// The tombstone conflicts only within index.gc_deletes of the first.
	conflicts := regexp.MustCompile(`version_conflicts_total\{connector="again",task="[01]"\} [45]\n`)
	if metrics := r.must("GET", w.api+"/metrics", ""); !conflicts.MatchString(metrics) {
		r.Errorf("the metrics do not count the conflicts:\n%s", metrics)
	}
}

// checkDeadLetters expects a part of the cause for each key.
func (r *rig) checkDeadLetters(topic string, want map[string]string) {
	ends, err := kadm.NewClient(r.client).ListEndOffsets(r.Context(), topic)
	if err != nil || ends[topic][0].Offset != int64(len(want)) {
		r.Fatalf("%s has %d records, want %d: %v", topic, ends[topic][0].Offset, len(want), err)
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(r.broker.Addrs()...), kgo.ConsumeTopics(topic))
	if err != nil {
		r.Fatal(err)
	}
	defer consumer.Close()
	for seen := 0; seen < len(want); {
		for letter := range consumer.PollFetches(r.Context()).RecordsAll() {
			seen++
			part, ok := want[string(letter.Key)]
			if cause := string(letter.Headers[len(letter.Headers)-1].Value); !ok || !strings.Contains(cause, part) {
				r.Errorf("the dead letter of key %.20q has the cause %q, want %q", letter.Key, cause, part)
			}
		}
	}
}

func checkMapping(r *rig, w *worker) {
	r.produce("typed", "a", `{"schema":{"type":"struct","fields":[
		{"field":"day","type":"int32","name":"org.apache.kafka.connect.data.Date"},
		{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},
		{"field":"sizes","type":"array","items":{"type":"int16"}},
		{"field":"tags","type":"map","keys":{"type":"string"},"values":{"type":"boolean"}},
		{"field":"words","type":"map","keys":{"type":"int32"},"values":{"type":"string"}}]},
		"payload":{"day":365,"price":"BNI=","sizes":[1,2],"tags":{"new":true},"words":[[1,"one"]]}}`)
	r.create(w, "typed", "topics=typed", "value.converter.schemas.enable=true", "errors.tolerance=none")
	wait.Until(r, "the sink has caught up", func() bool { return r.caughtUp("typed", "typed") })
	if got, want := documents("typed")["a"], `{"day":31536000000,"price":12.34,"sizes":[1,2],"tags":{"new":true},"words":[{"key":1,"value":"one"}]}`; got != want {
		r.Errorf("the document is %s, want %s", got, want)
	}
	mapping := r.must("GET", *opensearch+"/typed/_mapping", "")
	for _, want := range []string{`"day":{"type":"date"}`, `"price":{"type":"double"}`, `"sizes":{"type":"short"}`, `"key":{"type":"integer"}`} {
		if !strings.Contains(mapping, want) {
			r.Errorf("the mapping lacks %s: %s", want, mapping)
		}
	}
}

// checkIndexFaults expects that errors.tolerance=all drops no record while its index takes none.
func checkIndexFaults(r *rig, w *worker) {
	r.must("PUT", *opensearch+"/blocked", `{"settings":{"index.blocks.write":true}}`)
	r.must("PUT", *opensearch+"/behind", `{"aliases":{"aliased":{"is_write_index":false}}}`)
	for topic, c := range map[string]struct{ symptom, path, fix string }{
		"blocked": {"cluster_block_exception", "/blocked/_settings", `{"index.blocks.write":false}`},
		"aliased": {"no write index", "/behind/_alias/aliased", `{"is_write_index":true}`},
	} {
		r.produce(topic, "a", `{"n":1}`)
		r.create(w, topic, "topics="+topic, "tasks.max=1", "max.retries=0")
		wait.Until(r, "the status shows "+c.symptom, func() bool {
			_, status := call("GET", w.api+"/connectors/"+topic+"/status", "")
			return strings.Contains(status, c.symptom)
		})
		r.must("PUT", *opensearch+c.path, c.fix)
		wait.Until(r, "the record is written", func() bool { return documents(topic)["a"] == `{"n":1}` })
	}
}

func TestVersionsFromElsewhere(t *testing.T) {
	r := newRig(t, embedded.Topic("moved", 1), embedded.Topic("anew", 1), embedded.Topic("limited", 1))
	w := r.startWorker()
	awaitStatus := func(name, symptom string) {
		wait.Until(r, "the status shows "+symptom, func() bool {
			_, status := call("GET", w.api+"/connectors/"+name+"/status", "")
			return strings.Contains(status, symptom)
		})
	}
	awaitDocument := func(index, want string) {
		wait.Until(r, index+" has "+want, func() bool { return documents(index)["a"] == want })
	}

	r.must("PUT", *opensearch+"/moved/_doc/a?version=500&version_type=external", `{"n":0}`)
	r.produce("moved", "a", `{"n":1}`)
	r.create(w, "moved", "topics=moved", "tasks.max=1")
	awaitStatus("moved", "has the version 500")
	r.create(w, "moved", "topics=moved", "tasks.max=1", "offset.versions.enable=false")
	awaitDocument("moved", `{"n":1}`)

	r.produce("anew", "a", `{"n":1}`)
	r.create(w, "anew", "topics=anew", "tasks.max=1")
	wait.Until(r, "the sink has caught up", func() bool { return r.caughtUp("anew", "anew") })
	admin := kadm.NewClient(r.client)
	_, deleteErr := admin.DeleteTopic(t.Context(), "anew")
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "anew"); err != nil || deleteErr != nil {
		t.Fatal(deleteErr, err)
	}
	r.client.PurgeTopicsFromProducing("anew")
	r.produce("anew", "a", `{"n":2}`)
	awaitStatus("anew", "documents of an earlier topic")
	r.must("DELETE", *opensearch+"/anew", "")
	awaitDocument("anew", `{"n":2}`)

	r.must("PUT", *opensearch+"/_cluster/settings", `{"transient":{"cluster.max_shards_per_node":1}}`)
	r.produce("limited", "a", `{"n":1}`)
	r.create(w, "limited", "topics=limited", "tasks.max=1", "max.retries=0")
	awaitStatus("limited", "maximum shards open")
	r.must("PUT", *opensearch+"/_cluster/settings", `{"transient":{"cluster.max_shards_per_node":null}}`)
	awaitDocument("limited", `{"n":1}`)
}
