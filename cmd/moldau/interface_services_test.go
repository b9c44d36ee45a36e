package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
)

// These run in order against moldau dev. Never edit a released line.
const (
	// A request is "SERVICE METHOD PATH [BODY] [~ TEXT]", and is repeated until its response contains
	// TEXT. Its status is held, and the fields and types of its response. They cover the routes that
	// are in no OpenAPI document, which are all of the registry's.
	serviceRequests = `
node GET /livez
node GET /readyz
node GET /api/v1/session
registry GET /
registry POST / {}
registry GET /livez
registry GET /readyz
registry GET /v1/metadata/id
registry GET /v1/metadata/version
registry GET /v1/metadata/deployment
registry GET /schemas/types
registry POST /subjects/money/versions {"schema":"{\"type\":\"record\",\"name\":\"Money\",\"fields\":[{\"name\":\"n\",\"type\":\"long\"}]}"}
registry POST /subjects/price/versions {"schemaType":"AVRO","schema":"[\"null\",\"Money\"]","references":[{"name":"Money","subject":"money","version":1}],"metadata":{"tags":{"Money.n":["T"]},"properties":{"owner":"shop"},"sensitive":["key"]},"ruleSet":{"domainRules":[{"name":"r","doc":"d","kind":"CONDITION","mode":"WRITE","type":"CEL","tags":["T"],"params":{"p":"v"},"expr":"true","onSuccess":"NONE","onFailure":"ERROR"}]}}
registry POST /subjects/price/versions {"schema":"\"int\""}
registry POST /subjects/price/versions {"schema":"{"}
registry POST /subjects/:.other:id/versions?normalize=true {"schemaType":"JSON","schema":"{}"}
registry POST /subjects/:.other:id {"schemaType":"JSON","schema":"{}"}
registry POST /compatibility/subjects/price/versions?verbose=true {"schema":"\"int\""}
registry POST /compatibility/subjects/price/versions/latest {"schema":"\"int\""}
registry GET /schemas?subjectPrefix=price&latestOnly=true
registry GET /schemas/ids/2?fetchMaxId=true
registry GET /schemas/ids/1/schema
registry GET /schemas/ids/2/subjects
registry GET /schemas/ids/2/versions
registry GET /schemas/ids/99
registry GET /schemas/guids/$GUID
registry GET /schemas/guids/$GUID/ids
registry GET /subjects
registry GET /subjects/price/versions
registry GET /subjects/price/versions/1
registry GET /subjects/price/metadata?key=owner&value=shop
registry GET /subjects/money/versions/latest/schema
registry GET /subjects/money/versions/1/referencedby
registry POST /subjects/money/versions/1/tags {"newVersion":2,"tagsToAdd":[{"schemaEntity":{"entityPath":"Money.n","entityType":"sr_field"},"tags":["T"]}]}
registry PUT /config {"compatibility":"FULL"}
registry GET /config
registry PUT /config/alias {"compatibility":"NONE","alias":"price","normalize":true,"compatibilityGroup":"major","validateFields":true,"validateRules":true,"defaultMetadata":{"properties":{"a":"b"}},"overrideMetadata":{"properties":{"a":"b"}}}
registry GET /config/alias
registry GET /config/money?defaultToGlobal=true
registry DELETE /config/alias
registry DELETE /config
registry PUT /mode {"mode":"READWRITE"}
registry GET /mode
registry PUT /mode/money {"mode":"READONLY"}
registry GET /mode/money
registry DELETE /mode/money
registry DELETE /mode
registry GET /contexts
registry DELETE /subjects/money/versions/2
registry GET /subjects/money/versions/2?deleted=true
registry DELETE /subjects/:.other:id
registry DELETE /subjects/:.other:id?permanent=true
registry DELETE /contexts/.other
connect GET /
connect GET /livez
connect GET /readyz
connect POST /connectors {"name":"lines","config":{"connector.class":"FileStreamSource","file":"lines.txt","topic":"lines"}}
connect GET /connectors/lines/offsets ~ position
connect GET /connectors
connect GET /connectors?expand=info
connect GET /connectors/missing
node GET /api/v1/registry/subjects/price/versions/1
node PUT /api/v1/registry/config/money {"compatibility":"FULL"}
node GET /api/v1/connect/connectors/lines
node PUT /api/v1/connect/connectors/lines/resume`

	// withServices has the form of withBroker.
	withServices = `
topic create jobs -p 1
topic create dead -p 1
topic alter dead -p 2 -o json
put jobs --atomic -k key one -o json
cat jobs -e --isolation committed --where key=="key" -o json
cat jobs -g readers -n 1
group ls -o json
group describe readers -o json
group lag readers -o json
group reset readers --to start --yes -o json
group rm readers -o json
group describe missing
txn ls -o json
queue config workers share.auto.offset.reset=earliest share.delivery.count.limit=2 errors.deadletterqueue.topic.name=dead -o json
queue consume workers jobs -n 1 -o json
queue ls -o json
queue describe workers -o json
dlq ls -o json
config set topic jobs retention.ms=86400000 -o json
config get topic jobs retention.ms -o json
config unset topic jobs retention.ms -o json
config explain retention.ms -o json
config check server.properties -o json
config check missing.properties
topic trim jobs --before 1 --yes -o json
user add alice --generate -o json
user ls -o json
user rm alice -o json
quota set --user alice produce=10MB -o json
quota ls -o json
partition moves -o json
cluster upgrade --dry-run -o json
schema put jobs-value job.avsc -o json
schema ls -o json
schema get jobs-value -o json
schema check jobs-value job.avsc -o json
schema compat jobs-value -o json
schema get missing
connect ls -o json
connect offsets lines -o json
connect plugins -o json
connect rm missing
acl grant alice --producer --topic alice -o json
acl ls -o json
acl why alice write topic:alice -o json`
)

// describeServices adds what a node with the console, the registry and Connect serves.
func describeServices(t *testing.T, f facts) {
	if _, exists := f["command moldau registry"]; !exists { // a release from before the services
		return
	}
	s := newSession(t, f)
	s.write("lines.txt", "one\n")
	s.write("job.avsc", `{"type":"record","name":"Job","fields":[]}`)
	s.write("server.properties", "node.id=1\nlog.dirs=data")
	defer s.startDev(overrides(
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true",
	)...)()
	s.requestAll(serviceRequests)
	describeOpenAPI(t, f, "connect route", s.get("connect", "/openapi.json"))
	s.invokeAll(withServices)
	describeScrape(t, f, s.get("connect", "/metrics"))
	describeScrape(t, f, s.get("registry", "/metrics"))
	for _, probe := range clusterProbes {
		probe(s)
	}
}

// clusterProbes get the session of describeServices. They are in files that not every release compiles.
var clusterProbes []func(*session)

func (s *session) startDev(flags ...string) (stop func()) {
	args := []string{"dev", "--data", "dev", "--port", strings.TrimPrefix(s.address, "127.0.0.1:"),
		"--override", "group.initial.rebalance.delay.ms=0", "--override", "group.share.min.heartbeat.interval.ms=100",
		"--override", "group.share.heartbeat.interval.ms=100"}
	for service, flag := range map[string]string{"node": "--http-port", "registry": "--registry-port", "connect": "--connect-port"} {
		port := s.freePort()
		s.urls[service] = "http://127.0.0.1:" + port
		args = append(args, flag, port)
	}
	cmd := s.command(append(args, flags...)...)
	cmd.Stderr = s.t.Output()
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // fails if it has exited, which its status shows
		_ = cmd.Wait()
		s.facts.add("run dev, then SIGTERM", fmt.Sprint("exit=", cmd.ProcessState.ExitCode()))
	}
	// The registry and Connect start at the first request to their APIs.
	for service, path := range map[string]string{"node": "/readyz", "registry": "/subjects", "connect": "/connectors"} {
		s.await(service+" is ready", func() bool {
			status, _, _ := s.request(service, "GET", path, "")
			return status == http.StatusOK
		})
	}
	return stop
}

func (s *session) request(service, method, path, body string) (status int, response []byte, err error) {
	req, err := http.NewRequestWithContext(s.ctx, method, s.urls[service]+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	response, err = io.ReadAll(resp.Body)
	return resp.StatusCode, response, err
}

func (s *session) get(service, path string) []byte {
	status, body, err := s.request(service, "GET", path, "")
	if err != nil || status != http.StatusOK {
		s.t.Fatalf("GET %s of %s: status %d, %v\n%s", path, service, status, err, body)
	}
	return body
}

// requestAll replaces $GUID with the last guid that a response had.
func (s *session) requestAll(lines string) {
	var last struct{ GUID string }
	for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		request, awaited, _ := strings.Cut(strings.ReplaceAll(line, "$GUID", last.GUID), " ~ ")
		words := append(strings.SplitN(request, " ", 4), "")
		var status int
		var body []byte
		s.await(line, func() bool {
			var err error
			if status, body, err = s.request(words[0], words[1], words[2], words[3]); err != nil {
				s.t.Fatalf("%s: %v", line, err)
			}
			return bytes.Contains(body, []byte(awaited))
		})
		s.facts.add("request "+line, fmt.Sprint("status=", status))
		var value any
		if json.Unmarshal(body, &value) == nil {
			s.facts.add("request "+line, jsonShape("$", value)...)
			_ = json.Unmarshal(body, &last) // most responses have none
		}
	}
}
