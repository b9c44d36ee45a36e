#!/usr/bin/env bash
# growth.sh runs the pipeline of transactions.sh while three brokers grow to five and are drained
# back to three. A target, the controller and a source are killed with SIGKILL while replicas move.
#   SEED=1         when processors are killed, and how long nodes stay down
#   PORT=19392     the first port
# After a failure the history, the data and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
port=${PORT:-19392}
build_moldau
(cd "$root" && CGO_ENABLED=0 go build -o "$work/run" ./test/fault)
# One move at a time makes the moves last until the kills come.
conf="offsets.topic.num.partitions=8
transaction.state.log.num.partitions=8
balancer.max.moves.per.broker=1
min.insync.replicas=2
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
${BROKER_CONF:-}"
BROKER_CONF=$conf cluster_properties "$work" "$port"
for id in 4 5; do
  KAFKA_CONF=$conf "$kafka" properties "$work" "$port" 3 "$id" |
    sed -E 's/^process.roles=.*/process.roles=broker/; s/,CONTROLLER:\/\/.*//' >"$work/node$id.properties"
done
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "$port" -seed "${SEED:-1}" -growth || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
