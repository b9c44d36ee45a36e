#!/usr/bin/env bash
# apply.sh applies, exports and prunes queues and connectors on Apache Kafka and its Connect. About 1 min. PORT: 19692
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19692}
url=http://127.0.0.1:$((port + 5))
build_moldau
export KAFKA_HEAP=384M
KAFKA_CONF='offsets.topic.num.partitions=1' start_kafka "$work/kafka" "$port"
cd "$work"
mkdir -p classes/META-INF/services
javac -proc:none -cp "$("$kafka" install)/*" -d classes "$root/test/compat/cli/IdleSink.java"
echo IdleSink > classes/META-INF/services/org.apache.kafka.connect.sink.SinkConnector
cat > worker.properties <<EOF
bootstrap.servers=127.0.0.1:$port
listeners=$url
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
plugin.discovery=service_load
EOF
for store in config offset status; do
  printf '%s\n' "$store.storage.topic=connect-$store" "$store.storage.replication.factor=1" "$store.storage.partitions=1"
done >> worker.properties
CP=$work/classes "$kafka" connect-distributed worker.properties > worker.log 2>&1 &
started+=($!)
curl -fsS -o /dev/null --retry 300 --retry-delay 1 --retry-all-errors "$url/health" 2> /dev/null || die "the worker has not started"

expect() { # STATUS ARGUMENT...; the output is in out and err
  local status=0
  "$moldau" "${@:2}" --brokers "127.0.0.1:$port" --connect-url "$url" --timeout 1m > out 2> err || status=$?
  [ "$status" = "$1" ] || die "${*:2} ended with $status, not $1: $(cat out err)"
  ! grep hunter2 out err || die "${*:2} has printed a secret"
}
stored() { curl -fsS "$url/connectors/lines/config" | tr '{},' '\n' | sort; }

cat > c.yaml <<'EOF'
version: 1
topics: [{name: t, partitions: 1}]
queues: [{name: q, configs: {share.record.lock.duration.ms: 45s, share.auto.offset.reset: earliest}}]
connectors:
  - name: lines
    state: paused
    config:
      connector.class: IdleSink
      topics: t
      tasks.max: 1
      db.url: postgres://u:${apply:env:PASSWORD}@db/${topic}
      db.password: ${vault:db:password}
      pin: ${apply:env:PASSWORD}
EOF
export PASSWORD=hunter2-one
sed 's/tasks.max: 1/tasks.max: none/' c.yaml > bad.yaml
expect 1 apply -f bad.yaml
grep -q 'bad.yaml:10:' err || die "the error has no line: $(cat err)"
expect 0 apply -f c.yaml
expect 0 diff -f c.yaml
PASSWORD=hunter2-two expect 4 diff -f c.yaml
PASSWORD='' expect 0 diff -f c.yaml --keep-secrets
before=$(stored)

expect 0 export
cp out export.yaml
echo '{version: 1, queues: [], connectors: []}' > none.yaml
expect 0 apply -f none.yaml --prune --scope queues --scope connectors
expect 4 diff -f c.yaml
CONNECTOR_LINES_DB_URL=$PASSWORD CONNECTOR_LINES_PIN=$PASSWORD expect 0 apply -f export.yaml
expect 0 diff -f c.yaml
[ "$(stored)" = "$before" ] || die "the connector has another config than before the export"

for state in stopped running; do
  sed "s/state: paused/state: $state/" c.yaml > state.yaml
  expect 0 apply -f state.yaml
  curl -fsS "$url/connectors/lines/status" | grep -qi "\"connector\":{\"state\":\"$state\"" || die "the connector is not $state"
done
echo '{version: 1, tables: [{topic: t}]}' > table.yaml
expect 1 apply -f table.yaml
say "queues and connectors work on Apache Kafka"
