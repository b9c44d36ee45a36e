package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// These are what release 0.3.0 added. They have the forms of withBroker and serviceRequests, and run
// in order. Never edit a released line.
const (
	withBucket = `
topic create history -p 1 -c remote.storage.enable=true -c segment.ms=1 -c local.retention.ms=1
put history {"id":1}
put history {"id":2}
backup now -o json ~ "number"
topic describe history -o json ~ "remote_only_offsets": 2
backup status -o json
backup ls -o json
backup verify -o json
backup verify --from $BUCKET --key-file backup.key -o json
backup verify --at 2001-01-01T00:00:00Z
debug bucket list --url $BUCKET -o json ~ "history"
debug bucket segments history:0 --url $BUCKET -o json
debug bucket find history --at start --url $BUCKET -o json
debug bucket cat history -n 1 --url $BUCKET -o json
debug bucket verify history --url $BUCKET -o json
restore --from $BUCKET --config drill.properties --dry-run -o json
restore --from $BUCKET --config drill.properties --yes -o json
restore --config drill.properties
topic restore history --as earlier --dry-run -o json
topic restore history --as earlier --yes -o json
topic restore missing
cluster claim-bucket --yes -o json
topic create mistake -p 1
topic rm mistake -o json
topic ls --deleted -o json ~ "mistake"
topic undelete mistake --dry-run -o json
topic undelete mistake --yes -o json
topic undelete missing
topic rm mistake --purge --yes -o json`

	withTable = `
topic create events -p 1
put events {"id":1}
table create events --interval 100ms
table describe events -o json ~ (?s)"state": "running".*"lag": 0.*"rows": 1
table ls -o json
table describe missing
connect config table-events -o json
connect config missing
connect snapshot table-events -o json
connect verify missing table-events`

	tableRequests = `
registry POST /subjects/id/versions {"schema":"\"int\""}
registry PUT /config/id {"compatibility":"FULL"}
registry PUT /mode/id {"mode":"READONLY"}
registry GET /settings
node GET /metrics/clients
node GET /api/v1/connect/tables/events
connect GET /iceberg/v1/config
connect GET /iceberg/v1/namespaces
connect GET /iceberg/v1/namespaces/topics
connect HEAD /iceberg/v1/namespaces/topics
connect GET /iceberg/v1/namespaces/topics/tables
connect GET /iceberg/v1/namespaces/topics/tables/events
connect HEAD /iceberg/v1/namespaces/topics/tables/events
connect GET /iceberg/v1/namespaces/topics/tables/missing
connect DELETE /iceberg/v1/namespaces/topics/tables/events
connect POST /connectors/missing/verify {}`

	withOperator = `
table rm events -o json
table rm events --purge --yes -o json
diff -f shop.yaml -o json
apply -f shop.yaml --dry-run -o json
apply -f shop.yaml --yes -o json
diff -f shop.yaml --keep-secrets -o json
apply -f missing.yaml
export --scope topics:shop.* -o json
clients subscribe health --match client_id=billing -o json
clients subscriptions -o json ~ "health"
clients ls -o json
clients unsubscribe health -o json
disk drain 1 /missing --dry-run
partition aside ls -o json
partition aside restore missing --yes
partition aside discard missing --yes
cluster roll --dry-run
cluster roll --dry-run --allow-downtime -o json
cluster maintenance on 1 -o json
cluster maintenance status -o json
cluster maintenance off 1 -o json
debug bundle bundle.tar.gz --cpu-profile 0 -o json`

	withLink = `
topic create orders -p 1 -b $SOURCE
topic create returns -p 1 -b $SOURCE
put orders one -b $SOURCE
link check --source $SOURCE --topics orders -o json
link create east --source $SOURCE --topics orders,returns
link pause east
link resume east
link set east --throttle 50MB
cat orders -e ~ one
link verify east -o json ~ "equal": true
link status east --partitions -o json ~ (?s)"source_end": 1.*"time".*"time"
link ls -o json
link rm east
link promote east --topics returns --quiet 0s --force -o json
link failover east --dry-run -o json
link failover east --yes -o json
link reverse east -b $SOURCE --source $TARGET --dry-run -o json
link rm east -o json
link status missing`

	// The id of this token is $TOKEN.
	createToken = `token create --renewer scheduler -b $LOGIN --command-config owner.properties -o json`
	withToken   = `
token ls -b $LOGIN --command-config owner.properties -o json
token renew $TOKEN -b $LOGIN --command-config owner.properties -o json
token revoke $TOKEN -b $LOGIN --command-config owner.properties -o json
token renew missing -b $LOGIN --command-config owner.properties
token create`
)

// describeStorageAndLinks adds the commands and routes of a node that has a bucket, a table and a link to a second node.
func describeStorageAndLinks(t *testing.T, f facts) {
	if _, exists := f["command moldau backup"]; !exists { // a release from before 0.3.0
		return
	}
	source := newSession(t, f)
	defer source.startServerWithUser()()
	source.describeTokens()

	s := newSession(t, f)
	s.vars["SOURCE"] = source.address
	s.vars["TARGET"] = s.address
	s.vars["BUCKET"] = "file://" + filepath.ToSlash(filepath.Join(s.dir, "dev", "bucket"))
	s.write("drill.properties", "node.id=1\nlog.dirs=drill\nlisteners=PLAINTEXT://127.0.0.1:"+s.freePort()+
		"\nbackup.enable=true\nbackup.key.file=backup.key\nremote.storage.url=file://"+filepath.ToSlash(t.TempDir()))
	s.write("shop.yaml", "version: 1\ntopics:\n  - name: shop.orders\n    partitions: 1\n    configs:\n      retention.ms: 30d\n")
	s.invoke("secret new --out backup.key")
	defer s.startDev(append(overrides(
		"backup.enable=true",
		"backup.key.file=backup.key",
		"delete.topic.retention.ms=1d",
		"remote.log.manager.task.interval.ms=100",
		"offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1",
	), "--tiered")...)()
	s.invokeAll(withBucket)
	s.invokeAll(withTable)
	s.requestAll(tableRequests)
	s.invokeAll(withLink)
	s.invokeAll(withOperator)
	s.describeDisks()
}

// startServerWithUser adds a listener at which owner.properties logs in.
func (s *session) startServerWithUser() (stop func()) {
	login := "127.0.0.1:" + s.freePort()
	s.write("owner.password", "owner-secret")
	s.write("owner.properties", `
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="owner" password="owner-secret";`)
	s.vars["LOGIN"] = login
	return s.startServer(overrides(
		"listeners=PLAINTEXT://"+s.address+",SASL_PLAINTEXT://"+login,
		"sasl.enabled.mechanisms=SCRAM-SHA-512",
		"bootstrap.admin.user=owner",
		"bootstrap.admin.password.file=owner.password",
		"delegation.token.secret.key=the-key-of-the-interface-test-0123456789",
	)...)
}

func (s *session) describeTokens() {
	var token struct{ ID string }
	if err := json.Unmarshal(s.invoke(createToken), &token); err != nil {
		s.t.Fatalf("moldau %s: %v", createToken, err)
	}
	s.vars["TOKEN"] = token.ID
	s.invokeAll(withToken)
}

// describeDisks leaves out the forecast, whose fields are null unless something fills the machine's disk.
func (s *session) describeDisks() {
	const line = "disk ls -o json"
	s.invoke(line)
	s.facts["run "+line] = slices.DeleteFunc(s.facts["run "+line], func(p string) bool { return strings.Contains(p, ".forecast") })
}

func overrides(settings ...string) (flags []string) {
	for _, setting := range settings {
		flags = append(flags, "--override", setting)
	}
	return flags
}
