#!/usr/bin/env bash
# run.sh links three Moldau nodes to three Apache Kafka brokers under load, with kills on both sides and a
# line that is cut and delayed. Then it compares both sides, truncates Kafka, and promotes. It needs a JDK.
#   DURATION=5m    how long the load and the faults last; less than 3m is too short for retention
#   SEED=1         of the load and the faults; random by default
#   PORT=19792     the first of 160 ports
# After a failure the data and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19792}
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault/link)

# The link's listener advertises the proxy, or the link would go around it after its first request.
mkdir -p "$work/source"
for id in 1 2 3; do
  own=127.0.0.1:$((port + id - 1))
  KAFKA_CONF="listeners=PLAINTEXT://$own,LINKED://127.0.0.1:$((port + 10 + id)),CONTROLLER://127.0.0.1:$((port + 50 + id))
advertised.listeners=PLAINTEXT://$own,LINKED://127.0.0.1:$((port + 20 + id))
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LINKED:PLAINTEXT
auto.create.topics.enable=false
broker.heartbeat.interval.ms=1000
broker.session.timeout.ms=6000
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=3
transaction.abort.timed.out.transaction.cleanup.interval.ms=2000
log.cleaner.backoff.ms=1000
log.cleaner.dedupe.buffer.size=8388608
log.index.size.max.bytes=65536
log.initial.task.delay.ms=1000
log.retention.check.interval.ms=2000" "$kafka" properties "$work/source" "$port" 3 "$id" >"$work/source/node$id.properties"
  "$kafka" kafka-storage format -t 4L6g3nShT-eMCtK--X86sw -c "$work/source/node$id.properties" >/dev/null
done
BROKER_CONF="log.cleaner.backoff.ms=1000
${BROKER_CONF:-}" cluster_properties "$work/target" $((port + 100))

status=0
"$work/run" -moldau "$moldau" -kafka "$kafka" -dir "$work" -port "$port" -duration "${DURATION:-5m}" -seed "${SEED:-$RANDOM}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
