package services

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/console/mask"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const secret = "xyzzy-plugh"

// hasSecret also finds it in base64, at each alignment.
func hasSecret(text string) bool {
	for skip := range 3 {
		if strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(secret[skip:skip+9]))) {
			return true
		}
	}
	return strings.Contains(text, secret)
}

// maskingSessions returns a caller who sees everything, and one to whom the rules apply.
func maskingSessions(t *testing.T, cluster *testcluster.Cluster, cfg api.Config, rules string) (plain, masked *session) {
	var err error
	if cfg.Masking, err = mask.Parse("m.yaml", []byte("version: 1\nrules:\n"+rules)); err != nil {
		t.Fatal(err)
	}
	plain, masked = newSession(t, cfg, "", cluster.ClientOptions("")...), newSession(t, cfg, "", cluster.ClientOptions("")...)
	masked.caller.Masking = cfg.Masking.All
	for _, s := range []*session{plain, masked} {
		s.caller.Transport = http.DefaultTransport
	}
	return plain, masked
}

// text returns the status and the body of a GET of any type, or the first event of a stream.
func (s *session) text(path string) string {
	server := virtual.Server(s.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.api.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), s.caller)))
	}))
	defer server.Close()
	resp, err := server.Client().Get(server.URL + api.Prefix + path)
	s.Must(err)
	defer resp.Body.Close()
	text := fmt.Sprint(resp.StatusCode, " ")
	for lines := bufio.NewScanner(resp.Body); !strings.Contains(text, "\ndata: ") && lines.Scan(); {
		text += lines.Text() + "\n"
	}
	return text
}

// reject turns the first n records of a topic into dead letters.
func (s *session) reject(queue, topic, dead string, n int) {
	s.want(200, "PATCH /queues/"+queue+"/configs", `{"configs": {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "`+dead+`"}}`)
	worker, ctx := s.client(kgo.ShareGroup(queue), kgo.ConsumeTopics(topic))
	defer worker.Close()
	for n > 0 {
		fetches := worker.PollFetches(ctx)
		s.Must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject); n-- })
	}
	s.Must(worker.FlushAcks(ctx))
	s.until("/queues/"+queue, "lag", "0")
}

const personCount = 7

// writePeople writes the secret as JSON, Avro, Protobuf, JSON Schema and text, with an unknown schema,
// and in a Protobuf field that its schema lacks.
func (s *session) writePeople() {
	for i, schema := range [][2]string{
		{"AVRO", `{"type":"record","name":"P","fields":[{"name":"n","type":"int"},{"name":"to","aliases":["email"],"type":"string"},` +
			`{"name":"home","type":["null",{"type":"record","name":"H","fields":[{"name":"eMail","type":["null","string"]}]}]}]}`},
		{"PROTOBUF", `syntax = "proto3"; message P { int32 n = 1; string e_mail = 2 [json_name = "contact"]; }`},
		{"JSON", `{"type":"object"}`},
		{"PROTOBUF", `syntax = "proto3"; message P { int32 n = 1; }`},
	} {
		s.want(200, fmt.Sprintf("POST /registry/subjects/s%d/versions", i), fmt.Sprintf(`{"schemaType":%q,"schema":%q}`, schema[0], schema[1]))
	}
	s.want(200, "POST /topics/people/records", strings.ReplaceAll(`
		{"key":{"email":"?"},"value":{"n":0,"email":"?"},"headers":[{"name":"Token","value":"?"},{"name":"h","value":{"email":"?"}}]}
		{"key":"k","value":{"n":1,"to":"?","home":{"eMail":"?"}},"value_schema":{"id":1}}
		{"value":{"n":2,"e_mail":"?"},"value_schema":{"id":2}}
		{"value":{"n":3,"email":"?"},"value_schema":{"id":3}}
		{"value":"? wrote"}
		{"value":"\u0000\u0000\u0000\u0000\u0063?"}
		{"value":"\u0000\u0000\u0000\u0000\u0004\u0000\u0008\u0006\u0012\u000b?"}`, "?", secret))
}

func TestMaskedRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, fewSharePartitions, embedded.SchemaRegistry(), embedded.Topic("people", 1), embedded.Topic("dead", 1), embedded.Topic("deader", 1))
		plain, masked := maskingSessions(t, cluster, api.Config{RegistryURLs: []string{cluster.SchemaRegistryURL()}}, "- {topics: peo*, fields: email, headers: token}")
		plain.writePeople()
		plain.reject("people", "people", "dead", personCount)
		plain.reject("dead", "dead", "deader", personCount)

		const hidden = `"` + mask.Text + `"`
		masked.get("/topics/people/records?from=oldest").has("masked", `["field email","header token"]`, "scanned_bytes", "0",
			"records/0/value/text", fmt.Sprintf("%q", `{"n":0,"email":`+hidden+`}`), "records/0/headers/0/value/masked", `"whole"`,
			"records/1/key/text", `"k"`, "records/1/key/masked", "absent", "records/1/value/format", `"avro"`, "records/1/value/masked", `"fields"`,
			"records/2/value/schema_id", "2", "records/3/value/format", `"json_schema"`, "records/4/value/text", hidden,
			"records/5/value/masked", `"whole"`, "records/6/value/masked", `"bytes"`, "records/6/value/text", `"{\"n\":6}"`)
		checkMaskedReads(plain, masked)
		checkMaskedFilters(plain, masked)
		checkMaskedWrites(plain, masked)
	})
}

func checkMaskedReads(plain, masked *session) {
	queries := []string{"", "&raw=true&format=csv", "&key_format=binary&value_format=binary", "&key_format=text&value_format=text", "&value_format=int64"}
	for _, route := range api.ThroughLens.Routes() {
		template, isRead := strings.CutPrefix(route, "GET ")
		if !isRead {
			continue
		}
		shown := false
		for i := range 3 * personCount { // each offset of each topic
			topic := []string{"people", "dead", "deader"}[i%3]
			path := strings.NewReplacer("{topic}", topic, "{queue}", strings.TrimSuffix(topic, "er"), "{partition}", "0", "{offset}", fmt.Sprint(i%personCount)).Replace(template)
			path += "?from=oldest" + queries[i%len(queries)]
			shown = shown || hasSecret(plain.text(path))
			if got := masked.text(path); hasSecret(got) || !strings.HasPrefix(got, "20") && !strings.Contains(got, "cannot be downloaded") {
				masked.t.Errorf("%s: %s", path, got)
			}
		}
		if !shown {
			plain.t.Errorf("%s shows the secret to nobody, so this test proves nothing of it", route)
		}
	}
}

func checkMaskedFilters(plain, masked *session) {
	for _, filter := range []string{"xyzzy", `value.email startsWith "x"`, `key.email > "a"`, `headers["Token"] contains "zz"`, `int(value.email) > 0`} {
		query := "?filter=" + url.QueryEscape(filter)
		plain.get("/topics/people/records" + query).says(secret)
		masked.get("/topics/people/records"+query).has("records", "[]").omits(secret)
		masked.get("/queues/people/dead-letters"+query).has("letters", "[]").omits(secret)
		masked.want(200, "POST /queues/people/redrive", fmt.Sprintf(`{"dry_run":true,"filter":%q}`, filter)).has("topics", "{}").omits(secret)
		if got := masked.text("/topics/people/export" + query); got != "200 " {
			masked.t.Errorf("an export with %s: %s", filter, got)
		}
	}
	masked.get("/topics/people/records?filter=value.n==2").has("records/0/offset", "2", "filter_errors", "2").says("it is hidden")
}

func checkMaskedWrites(plain, masked *session) {
	const first = "POST /topics/people/partitions/0/records/0/copy"
	masked.want(422, first, `{"topic":"dead"}`)
	masked.want(403, first, `{"value":{"n":9}}`)
	masked.want(403, "POST /topics/dead/partitions/0/records/0/copy", `{"headers":[]}`)
	plain.want(422, first, `{"key":"`+mask.Text+`"}`)
	plain.want(422, "POST /topics/people/records", `{"value":{"e_mail":"`+mask.Text+`"},"value_schema":{"id":2}}`).says("was masked")
	plain.want(422, "POST /topics/people/records", strings.TrimPrefix(masked.text("/topics/people/export?limit=1"), "200 ")).says("masked export")

	masked.want(200, "POST /queues/dead/redrive", "{}").has("topics", "{}").says("7 letters stayed dead")
	masked.want(200, "POST /topics/dead/partitions/0/records/0/copy", "{}") // a letter that no broker wrote
	masked.want(200, "POST /queues/people/redrive", `{"filter":"value.n == 0","allow_unverified":true}`).has("topics/people", "1").says("1 letter stayed dead")
	masked.want(200, first, "{}")
	stored := plain.get("/topics/people/records?from=oldest").omits(mask.Text)
	for _, part := range []string{"key", "value", "headers"} {
		original := stored.at("records/0/" + part)
		stored.has("records/7/"+part, original, "records/8/"+part, original)
	}
}

func TestMaskedCallersAndConnect(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		worker := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body := `{"connector":{"state":"FAILED","trace":"?"},"warnings":["?"],"cause":"?","tasks":[{"progress":{"notice":"?","waiting":"?","last_failure":"?",` +
				`"earlier_notices":[{"text":"?"}],"snapshots":[{"reason":"?"}]}}]}`
			switch r.URL.Path {
			case "/connectors":
				body = `{"trace":{"info":{"config":{"password":"?"}},"status":` + body + `}}`
			case "/connectors/1/restart":
				w.WriteHeader(http.StatusInternalServerError)
				body = `{"message":"?"}`
			}
			fmt.Fprint(w, strings.ReplaceAll(body, "?", secret))
		}))
		plain, masked := maskingSessions(t, testcluster.Start(t), api.Config{ConnectURL: worker.URL}, "- {topics: t, hide: value}")
		names := regexp.MustCompile(`\{\w+\}`)
		for _, route := range api.QuotesRecords.Routes() {
			status, _ := plain.send(names.ReplaceAllString(route, "1"), "")
			masked.want(status, names.ReplaceAllString(route, "1"), "").omits(secret)
		}
		wait.Until(t, "the trace in the health", func() bool { return hasSecret(plain.text("/cluster/health")) })
		masked.get("/connect/connectors").has("trace/status/connector/state", `"FAILED"`)
		for _, route := range append([]string{"GET /connect/connectors/a%2Foffsets"}, api.AroundMasks.Routes()...) {
			masked.want(403, names.ReplaceAllString(route, "1"), "{}").says("masked for you")
		}
	})
}

func TestMaskingRulesThatMatchNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s, _ := maskingSessions(t, testcluster.Start(t), api.Config{}, "- topics: [people, poeple]\n  fields: [email, emial]\n  for: User:bbo")
		s.fill("people", `{"email":1}`, "text")
		s.get("/masking").has("rules/0/masks", `["field email","field emial"]`, "findings/4", "absent").
			says(`m.yaml:3: no topic matches \"poeple\"`).says("m.yaml:4: field emial was not found in the newest 2 records of people").
			says("m.yaml:5: User:bbo has neither").says("the brokers check no ACLs")
	})
}
