#!/usr/bin/env bash
# transactions.sh runs a read-process-write pipeline on three nodes, and kills brokers, coordinators
# and processors with SIGKILL every few seconds. The output must equal the input, once and in order
# per key, and the replicas must end up identical.
#   DURATION=10m   how long the kills go on
#   SEED=1         what is killed, and when
#   PORT=19392     the first port
# After a failure the history, the data and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19392}
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)
BROKER_CONF="offsets.topic.num.partitions=4
transaction.state.log.num.partitions=4
min.insync.replicas=2
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
${BROKER_CONF:-}" cluster_properties "$work" "$port"
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "$port" -seed "${SEED:-1}" -transactions "${DURATION:-10m}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
