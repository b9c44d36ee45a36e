# Every target works from a clean clone. Suites that need other programs install them.
# `make help` prints the text after each ## and the headings after each ##@.
SHELL := /bin/bash
BIN := bin/moldau

CORES := $(shell getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
# Lint and the simulators use the same -trimpath and tag, so that all share Go's build cache. Many
# tests wait for timeouts instead of computing, so more of them run at once than there are cores.
GO_TEST = go test -trimpath -tags invariants -timeout 30m -p $$(($(CORES) + 1)) -parallel $$(($(CORES) + 6))

# The race detector covers every package except these, which are slow under it and gain nothing:
# the seeded simulators and other tests on one goroutine, and the checks of the source tree.
NO_RACE := sim|sim/cluster|sim/replication|internal/arch|internal/kafka/balance|streams/internal/join|test/streams/oracle|test/connect/oracle
# Without this, every process that a test starts sleeps for a second before it exits.
export GORACE ?= atexit_sleep_ms=0
# make test and make lint have vetted these packages, and -race would analyze all their imports again.
RACE_TEST = CGO_ENABLED=1 $(GO_TEST) -race -vet=off
RACE_PACKAGES = $$(go list ./... | grep -vE '^github.com/moldau/moldau/($(NO_RACE))$$')
# These tests of internal/storage/log enumerate thousands of cases and need minutes under the race detector.
# make test runs them without it, and make race-long with it.
RACE_LONG_ONLY := TestPowerCutsDuringCompaction|TestPowerCutsAfterAnOvertakenCleaning|TestEverySyncOfACompactionIsNeeded|TestPowerLossKeepsWhatWasSynced|TestUncheckedRanges

.PHONY: $(shell sed -nE 's/^([a-z][a-z0-9-]*):.*/\1/p' $(MAKEFILE_LIST))

# The steps of a suite share its ports.
.NOTPARALLEL:

all: build

##@ Everyday

help: ## List the targets
	@awk -F':.*## ' '/^##@/ { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  %-20s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## Build bin/moldau
	CGO_ENABLED=0 go build -trimpath -o $(BIN) ./cmd/moldau

run: build ## Start a broker on 127.0.0.1:9092 and the console on 127.0.0.1:8080, with temporary data
	$(BIN) dev

test: ## Run the Go tests in their short form, with invariant checks; needs only Go
	CGO_ENABLED=0 $(GO_TEST) -short ./...

race: ## Run the short tests under the race detector; needs a C compiler
	$(RACE_TEST) -short -skip '^($(RACE_LONG_ONLY))$$' $(RACE_PACKAGES)

lint: ## Run gofmt, go vet and staticcheck, and type-check for macOS and Windows
	./.ci/lint

lint-python: ## Run ruff and mypy on the Python files added since the first release
	./.ci/lint-python

lint-web: ## Type-check and lint the console, and check that its bundle is current; needs Node.js
	./.ci/lint-web

console: ## Rebuild the console's bundle, which is committed; needs Node.js
	cd internal/console/web && npm ci --no-audit --no-fund --ignore-scripts && npm run types && npm run format && npm run build

docs: ## Regenerate the pages that come from tables in the code
	go generate ./internal/cli ./internal/cli/applycmd ./internal/broker/config ./internal/broker/handler ./internal/broker/metrics

docs-test: ## Run the commands of the README and of every guide; needs kcat, curl, jq and openssl
	CGO_ENABLED=0 go test -trimpath -tags invariants,manual -timeout 30m -parallel $$(($(CORES) + 2)) -count=1 ./test/e2e/docs

test-times: ## List the 30 slowest tests of make test
	@set -o pipefail; CGO_ENABLED=0 $(GO_TEST) -short -v ./... | sed -nE 's/^--- ([A-Z]+): (.*) \((.*)\)$$/\3 \1 \2/p' | sort -rn | sed -n 1,30p

ci: ## Run the checks that every commit on main must pass (.ci/run)
	./.ci/run

clean: ## Remove bin/ and dist/
	rm -rf bin dist

##@ Installing and releasing (see docs/start/install.md)

PREFIX ?= /usr/local
install: build ## Copy bin/moldau to PREFIX=/usr/local; DESTDIR stages it
	install -d "$(DESTDIR)$(PREFIX)/bin"
	install -m 755 $(BIN) "$(DESTDIR)$(PREFIX)/bin/moldau"

dist: ## Build archives, .deb packages and checksums in dist/; PLATFORMS="linux/amd64" selects some
	tools/release/dist.sh $(PLATFORMS)

packages: ## Install and run the packages, and start the nodes of the Compose files and the Helm chart; needs root
	test/e2e/packages/run.sh

##@ Long forms

full: ## Run every suite and benchmark (test/full/parts.txt) that has not passed yet; takes hours; FULL=-h lists the options
	CGO_ENABLED=0 go build -trimpath -o bin/full ./test/full
	set -f; exec bin/full $(FULL)

test-long: ## Run the Go tests in their long form
	CGO_ENABLED=0 $(GO_TEST) ./...

# TestEverySyncIsNeeded repeats the workload of TestPowerLossKeepsWhatWasSynced, and would take hours here. test-long runs it.
race-long: ## Run the long form under the race detector
	$(RACE_TEST) -timeout 2h -skip '^TestEverySyncIsNeeded$$' $(RACE_PACKAGES)

transactions: ## Copy a topic exactly once while nodes crash 200 times
	CGO_ENABLED=0 $(GO_TEST) -count=1 -run TestReadProcessWrite ./test/e2e/transactions -crashes 200

lint-full: ## Like lint, and also vet for macOS, Windows and all nested modules
	./.ci/lint --full

upgrade: ## Open every release's data, compare its Go API, and upgrade a cluster under load; needs the git history, micromamba and Python
	test/connect/objects/run.sh upgrade

FUZZTIME ?= 60s
fuzz: ## Run each fuzz target for FUZZTIME=60s, or resume a run; TARGETS=REGEX selects some
	./.ci/fuzz $(FUZZTIME)

sim: ## Simulate the quorum and replication with 200 seeds; SEED=7 replays one, RESULTS=DIR makes the run resumable
	test/fault/sim/run.sh

sim-scale: ## Measure simulated clusters of up to 200 brokers and a million partitions; needs 4 GB of memory
	CGO_ENABLED=0 GOMEMLIMIT=3500MiB go test -trimpath -count=1 -timeout 1h -v -p 1 ./sim/scale/... -large

sim-whole: ## Simulate whole brokers and clients for HOURS=50 of virtual time (about one core-hour)
	WORLDS=whole HOURS=$(or $(HOURS),50) test/fault/sim/run.sh

sim-slips: ## Simulate operators' slips on whole brokers with N=500 seeds; SEED=7 runs one, SLIPS="wipe unmount" selects some
	WORLDS=slips N=$(or $(N),$(if $(SEED),1,500)) test/fault/sim/run.sh

sim-tiered: ## Simulate tiered storage on whole brokers and a faulty bucket with N=500 seeds; SEED=7 runs one
	WORLDS=tiered N=$(or $(N),$(if $(SEED),1,500)) test/fault/sim/run.sh

sim-backup: ## Simulate the loss and restore of a cluster with a faulty bucket, with N=500 seeds; SEED=7 runs one
	WORLDS=backup N=$(or $(N),$(if $(SEED),1,500)) test/fault/sim/run.sh

sim-links: ## Simulate failover, promotion and reversal between two linked clusters, with N=500 seeds; SEED=7 runs one
	WORLDS=links N=$(or $(N),$(if $(SEED),1,500)) test/fault/sim/run.sh

##@ Compatibility with Apache Kafka

oracle: ## Compare every API version's responses with Apache Kafka's, recorded and live
	test/compat/oracle/run.sh

oracle-authorization: ## Check the recorded authorization matrix against Apache Kafka, and manage ACLs with kafka-acls
	test/compat/oracle/authorization.sh

streams-oracle: ## Check the recorded outputs that the streams package must match against Kafka Streams; needs a JDK
	test/streams/oracle/record.sh check

connect-oracle: ## Compare Connect's converters and transforms with Kafka's on generated records; needs a JDK
	test/connect/oracle/run.sh

connectors-takeover: ## Take over MySQL and MariaDB change capture from a running Debezium; needs micromamba, a JDK and Maven
	test/connect/mysql/run.sh -run RunningDebezium -debezium

connectors-mysql: ## Test MySQL and MariaDB change capture against servers, which it installs
	test/connect/mysql/run.sh

connectors-postgres: ## Test PostgreSQL change capture against a server, which it installs, and against Debezium's recorded events
	test/connect/postgres/run.sh

connectors-versions: connectors-pg13 connectors-pg15 connectors-pg18 connectors-sql-pg13 connectors-sql-pg15 connectors-sql-pg18 ## Test change capture and the SQL sink on PostgreSQL 13, 15 and 18; needs micromamba

connectors-pg13:
	PG_VERSION=13 test/connect/postgres/run.sh

connectors-pg15:
	PG_VERSION=15 test/connect/postgres/run.sh

connectors-pg18:
	PG_VERSION=18 test/connect/postgres/run.sh

# MariaDB's tests do not depend on the version of PostgreSQL, so only one of these runs them.
connectors-sql-pg13:
	PG_VERSION=13 test/connect/sql/run.sh -skip /^mariadb

connectors-sql-pg15:
	PG_VERSION=15 test/connect/sql/run.sh

connectors-sql-pg18:
	PG_VERSION=18 test/connect/sql/run.sh -skip /^mariadb

connect-contract: ## Compare Connect's REST API with that of Kafka's worker; RECORD=true records its responses; needs a JDK
	test/harness/kafka/kafka.sh install
	CGO_ENABLED=0 $(GO_TEST) -count=1 ./test/connect/contract -kafka "$(CURDIR)/test/harness/kafka/kafka.sh" -rewrite=$(or $(RECORD),false)

connectors-search: ## Test the search sink against OpenSearch, with workers killed; needs a JDK and Maven
	test/connect/search/run.sh

connect-migration: ## Take over the file connectors of Apache Kafka's worker, and run ours on Apache Kafka; needs a JDK
	test/connect/migration/run.sh

streams-model: ## Apply random deployments and slips to a Streams application, with 300 seeds
	CGO_ENABLED=0 $(GO_TEST) -timeout 2h ./streams/internal/integration -run TestDeploymentModel -model-seeds 300

streams-examples: ## Follow the README of each Streams example, on Moldau and on Apache Kafka
	test/streams/examples.sh

behaviour: ## Run the same client scenarios against Apache Kafka and Moldau
	test/compat/behaviour/run.sh

conformance: ## Run third-party clients; RECORDS=1000 shortens it, CLIENTS="kcat java-4.4.0" selects clients, ONLY=transactions that step
	test/compat/conformance/run.sh $(CLIENTS)

conformance-cluster: ## Run those clients against three nodes, killing one every 20 s
	NODES=3 KILL_EVERY=$${KILL_EVERY-20} test/compat/conformance/run.sh $(CLIENTS)

frameworks: ## Run Spark, Flink, Spring, Kafka Streams, Connect, MirrorMaker and the transaction and job queue examples; FRAMEWORKS="spark" selects some
	test/compat/frameworks/run.sh $(FRAMEWORKS)

links-migration: ## Move a Java group, Kafka Streams and Flink from Apache Kafka through links, and check their results
	test/compat/frameworks/link.sh

queues-java: ## Check share groups with Java's KafkaShareConsumer and Apache Kafka's tools; needs a JDK
	test/e2e/queues/java/run.sh

suites: ## Run the test suites of client libraries; SUITES="kgo" selects some
	test/compat/suites/run.sh $(SUITES)

suites-cluster: ## Run franz-go's tests against three nodes; KILL_EVERY=20 kills one every 20 s
	NODES=3 test/compat/suites/run.sh kgo

files: ## Check that Apache Kafka's tools read Moldau's files, and that Moldau reads Kafka's
	test/compat/files/run.sh

compaction: ## Compare the result of compaction with Apache Kafka's; RECORDS=50000 shortens it
	test/compat/compaction/run.sh

cli-kafka: cli-kafka-scripts cli-kafka-lag ## Run the command line's protocol-only scripts against Apache Kafka, and compare lag with its tool; SCRIPTS=REGEX selects some

cli-kafka-scripts:
	test/compat/cli/kafka.sh

cli-kafka-lag:
	test/compat/cli/lag.sh

cluster-tools: ## Run Apache Kafka's admin tools against three nodes, one of which is killed
	test/e2e/cluster/tools.sh

##@ Connectors

connectors: $(shell sed -nE 's/^(connectors-[a-z0-9-]+):.*/\1/p' $(MAKEFILE_LIST)) ## Run every connectors-* target

connectors-replica: ## Check a copy kept by change capture and the SQL sink under pgbench, with worker, broker and databases killed
	test/connect/replica/run.sh

connectors-verify: ## Have connect verify find three wrong rows among a million under load, and compare every type with PostgreSQL and MariaDB
	test/connect/copy/run.sh verify

connectors-seeds: ## Copy generated databases through DDL, kills and snapshots, for 200 seeds; SEED=7 replays one, RESULTS=DIR makes the run resumable
	test/connect/copy/run.sh seeds

connectors-seeds-mysql: connectors-mysql-verify connectors-mariadb-verify connectors-mysql-copies connectors-mariadb-copies ## The same from MySQL and from MariaDB, with a failover in each seed, and verify their copies; needs micromamba

connectors-mysql-verify:
	SOURCE=mysql test/connect/copy/run.sh mysql

connectors-mariadb-verify:
	SOURCE=mariadb test/connect/copy/run.sh mysql

connectors-mysql-copies:
	SOURCE=mysql test/connect/copy/run.sh seeds

connectors-mariadb-copies:
	SOURCE=mariadb test/connect/copy/run.sh seeds

connectors-s3: ## Test the S3 sink and source against SeaweedFS, with workers killed; needs micromamba and Python
	test/connect/objects/run.sh s3

stores-s3: ## Test the S3 store of tiered storage against SeaweedFS; needs micromamba and Python
	test/connect/objects/run.sh stores

connectors-hdfs: ## Test the HDFS sink against HDFS and Spark, with workers killed; needs a JDK, Maven and Python
	test/connect/objects/run.sh hdfs

connectors-memory: ## Check the Parquet sink's memory with 1,000 partitions; needs micromamba and Python
	test/connect/objects/run.sh memory

connectors-pipeline: ## Follow the README of the example from PostgreSQL to Parquet; needs micromamba and Python
	test/connect/objects/run.sh pipeline

connectors-published: ## Run published connector configs, also those for databases, which it installs; needs micromamba
	test/connect/published/run.sh

connectors-copy: ## Follow the page "Copy a database"; needs micromamba and Python
	test/connect/objects/run.sh copy

connectors-sql: ## Test the SQL sink and source against PostgreSQL and MariaDB, which it installs as root if they are missing
	test/connect/sql/run.sh

##@ Schemas and the console

console-test: ## Drive the console in Chromium, with and without security; SUITES="plain" selects some; needs Node.js
	test/e2e/console/run.sh $(SUITES)

console-kafka: ## Drive the console's topic, record and group screens against Apache Kafka; needs Node.js and a JDK
	test/e2e/console/run.sh kafka

schemas-pipeline: ## Run PostgreSQL capture, Streams and Parquet on Avro while columns are added; needs micromamba and Python
	test/connect/objects/run.sh schemas

schemas-avro: ## Compare Avro compatibility verdicts and stored schemas with Apache Avro for Java; needs a JDK and Maven
	test/schemas/avro/run.sh

schemas-clients: ## Exchange Avro, Protobuf and JSON Schema records with the Python and JavaScript clients of Confluent
	test/schemas/clients/run.sh

schemas-fire: ## Check that two registry instances reuse and lose no id under kills and pauses for DURATION=5m; BROKER=kafka
	test/schemas/fire/run.sh

schemas-start: ## Measure the start and the memory of a registry with 10,000 schemas
	test/schemas/fire/run.sh -start

apply-kafka: ## Apply, export and prune queues and connectors on Apache Kafka and its Connect; needs a JDK and curl
	test/e2e/apply/kafka.sh

api-kafka: ## Run the HTTP API's tests against Apache Kafka; needs a JDK
	test/e2e/api/kafka.sh

api-fuzz: ## Check with schemathesis that the HTTP API never responds with 5xx, and as its OpenAPI document says; needs Python
	test/e2e/api/fuzz.sh

##@ Failures

security-clients: ## Log in with Java, librdkafka, franz-go, sarama and KafkaJS by TLS and each SASL mechanism, against an OIDC server too
	test/compat/security/clients/run.sh

kerberos: kerberos-clients kerberos-hdfs ## Log in against an MIT KDC with Java, librdkafka, our commands, Connect, a link and the HDFS sink; needs Debian, a JDK and Maven

kerberos-clients:
	test/compat/security/kerberos/run.sh

kerberos-hdfs:
	test/connect/objects/run.sh kerberos

security-tools: ## Run Kafka's tools with delegation tokens and --bootstrap-controller on three nodes; needs a JDK
	test/compat/security/tools.sh

badinput: ## Check that each kind of bad input gets one clear error message
	test/e2e/badinput/run.sh

pki: ## Serve TLS from stores made by keytool and openssl, to Java and librdkafka; needs a JDK, openssl and kcat
	test/compat/pki/run.sh

crash: crash-kill crash-power ## Kill a broker with SIGKILL under load, and simulate power loss

crash-kill:
	test/fault/crash/run.sh

crash-power:
	test/fault/crash/powerloss.sh

cluster: ## Run three node processes through startup, failures, recovery and misconfiguration
	test/e2e/cluster/run.sh

monitoring: ## Check the metrics, alerts and dashboard with a real Prometheus in a scripted incident
	test/e2e/monitoring/run.sh

client-metrics: ## Follow the metrics of Java and librdkafka clients into a real Prometheus; needs Java and Python
	test/e2e/monitoring/clients.sh

fault: ## Inject process, network and disk faults into three nodes under load; SEED=7 SECONDS=600 vary it
	SCHEDULES=0 test/fault/run.sh

SCHEDULES ?= 100
fault-random: ## Run SCHEDULES=100 random one-minute fault schedules; LIMIT=9m stops early, and the next run resumes
	SCHEDULES=$(SCHEDULES) test/fault/run.sh

fault-rolling: ## Check that Java, librdkafka and franz-go clients see no errors in a rolling restart
	test/fault/rolling.sh

fault-roll: ## Check the same for moldau cluster roll of five nodes, and for the drain of a disk
	test/fault/roll.sh

fault-transactions: ## Check exactly-once processing while brokers and processors are killed for DURATION=10m
	test/fault/transactions.sh

fault-growth: ## Grow one node to five and shrink to three, with kills, under transactions and three client libraries
	test/fault/growth.sh

fault-sites: ## Lose each of three sites that are 30 ms apart, and check that consumers read from their own; needs root
	test/fault/sites.sh

fault-slips: ## Play the operators' slips of sim-slips on real processes, with N=8 seeds
	test/fault/slips.sh

fault-tiered: ## Read a tiered topic with three client libraries while brokers and the S3 server are killed for DURATION=10m; needs micromamba, kcat and a JDK
	test/fault/tiered.sh

fault-backup: ## Destroy three nodes under load, and restore and check POINTS=20 points of their backup
	test/fault/backup/run.sh

fault-link: ## Link three nodes to three Apache Kafka brokers under kills and cuts for DURATION=5m, compare both sides, and promote; needs a JDK
	test/fault/link/run.sh

fault-write-back: ## Check on a failing loop device that paced write-back hides no error from a sync; needs root
	CGO_ENABLED=0 unshare --mount go test -trimpath -tags loopdisk -count=1 ./internal/storage/vfs

fault-small-disk: ## Write and read a tiered topic of ten times the size of the disk; needs root
	test/fault/small_disk.sh

fault-filling-disk: ## Fill one of three small disks, of one broker and of three; no write may fail; needs root
	test/fault/filling_disk.sh

connect-mirror: ## Mirror Apache Kafka into Moldau over a link that is cut and delayed, and move a group over
	test/connect/mirror/run.sh

streams-fire: ## Check the streams package exactly once under kills for DURATION=10m, and its memory budget
	test/streams/fire/run.sh

tables-fire: ## Have DuckDB, pyiceberg and Spark read Iceberg tables written under kills for DURATION=10m; needs Python, a JDK, Maven and micromamba
	test/connect/iceberg/run.sh fire

tables-postgres: ## Compare upserted tables with PostgreSQL under pgbench; needs Python, a JDK and Maven
	test/connect/iceberg/run.sh postgres

tables-writers: ## Have Spark and pyiceberg change tables that the sink is writing; needs Python, a JDK, Maven and micromamba
	test/connect/iceberg/run.sh writers

tables-types: ## Have DuckDB, pyiceberg and Java read every type, through filters and partitions; needs Python, a JDK and Maven
	test/connect/iceberg/run.sh types

tables-guide: ## Follow the page "Query a topic with SQL" in DuckDB, pyiceberg, Spark and Flink; needs Python, a JDK and Maven
	test/connect/iceberg/run.sh guide

connect-fire: ## Check Connect's exactly-once sources and its sinks under kills for DURATION=10m
	test/connect/fire/run.sh

queues-fire: ## Check share groups with 20 workers on three brokers under kills for DURATION=10m
	test/e2e/queues/fire/run.sh

##@ Benchmarks (see docs/reference/performance.md)

bench: ## Compare one broker with a warmed-up Apache Kafka at equal durability
	test/bench/run.sh

bench-cluster: ## Make the same comparison with three brokers and three replicas
	NODES=3 test/bench/run.sh

bench-tls: ## Compare one broker with Apache Kafka, both with TLS; needs openssl
	TLS=1 test/bench/run.sh

bench-sustained: ## Measure p99 against throughput in a steady state, beside Apache Kafka; SCENARIOS="p100 cold" selects some
	test/bench/sustained.sh

bench-failover: ## Measure how long writes stall when a broker is killed or paused, beside Apache Kafka
	test/bench/failover.sh

bench-scale: ## Measure three brokers with 10,000 partitions: creation, idle cost, failover and writes
	test/bench/scale.sh

bench-move: ## Measure moving 2 GB beside Apache Kafka, a throttle, and producer latency during a move
	test/bench/move.sh

bench-tiered: ## Measure uploads, cold reads and moves of tiered topics, beside Apache Kafka; needs jq
	test/bench/tiered.sh

bench-apply: ## Time apply, diff and export of 5,000 topics and 10,000 ACLs; needs a JDK unless SERVERS=moldau
	test/bench/apply.sh

bench-backup: ## Measure what a backup adds to the CPU time of producing, and how soon a restored cluster serves; needs jq
	test/bench/backup.sh

bench-link: ## Measure a link's CPU time, its throughput across 100 ms, and promotion; PARTS="cpu promote" selects some; needs a JDK and root
	test/bench/link.sh

bench-scaling: ## Measure throughput as a cluster grows to two and four brokers with capped links; needs root
	test/bench/scaling.sh

bench-queues: ## Compare share groups' throughput and CPU time with a warmed-up Apache Kafka's
	test/bench/queues.sh

bench-streams: ## Compare the streams package's CPU time and memory with Kafka Streams'; needs a JDK
	test/streams/bench/run.sh

bench-mirror: ## Compare the mirror's CPU time with MirrorMaker 2's
	test/connect/mirror/run.sh bench

bench-streams-groups: ## Time how a streams group of 100 members and 1,000 tasks settles, beside Apache Kafka
	test/bench/groups/streams.sh

bench-connect: ## Compare the file connectors' CPU time and memory with Kafka Connect's; needs a JDK
	test/connect/bench/run.sh

bench-capture: ## Compare the CPU time and memory of PostgreSQL change capture with Debezium's; needs a JDK and Maven
	test/connect/replica/run.sh -bench

bench-capture-mysql: ## Compare the CPU time and memory of MySQL change capture with Debezium's; needs micromamba, a JDK and Maven
	test/connect/replica/run.sh -bench-mysql

bench-snapshot: ## Measure how fast PostgreSQL change capture streams, alone and during a snapshot
	test/connect/replica/run.sh -snapshot

bench-s3: ## Measure how fast the S3 sink catches up with one partition and with 1,000; needs micromamba and Python
	test/connect/objects/run.sh bench

bench-iceberg: ## Measure the Iceberg sink beside Apache's, and queries of its tables; needs Python, a JDK and Maven
	test/connect/iceberg/bench/run.sh

quotas: ## Manage quotas with kafka-configs, and measure Java's clients and a neighbour under them
	test/compat/quotas/run.sh

bench-client-metrics: ## Measure a broker's CPU time while 1,000 clients push metrics every 30 s
	test/e2e/monitoring/clients_cost.sh

bench-metrics: ## Measure the CPU share of metrics, and scrapes of 10,000 partitions
	test/e2e/monitoring/cost.sh

zerocopy: ## Check with strace that a fetch leaves the broker without a copy; needs Python and the right to trace
	test/bench/zerocopy.sh

bench-sizing: ## Check the model of docs/operate/sizing.md on three nodes
	test/bench/sizing.sh

weight: ## Measure startup time and memory with many idle partitions and connections
	test/bench/weight.sh

groups: ## Measure large groups, many groups and many committed offsets
	test/bench/groups/run.sh
