#!/usr/bin/env bash
# run.sh [faults] [memory] tests the streams package with real processes; doc.go describes both parts.
# Together they take about 15 minutes. After a failure the logs and the data are kept.
#   DURATION=10m         how long faults are injected
#   SEED=1               the input, and which processes are killed when
#   FAILOVERS=3          how many failovers are timed before the faults
#   STANDBYS=0           the number of standby replicas
#   EXACTLY_ONCE=false   runs at least once, which must fail
#   BUDGET_MIB=128       the memory budget
#   PORT=20192           the first port
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-20192}
[ $# -gt 0 ] || set -- faults memory
build_moldau
(cd "$root" && go build -o "$work/fire" ./test/streams/fire)

faults() {
  BROKER_CONF=$'min.insync.replicas=2\noffsets.topic.num.partitions=4\ntransaction.state.log.num.partitions=4' \
    cluster_properties "$work" "$port"
  "$work/fire" faults -moldau "$moldau" -dir "$work" -port "$port" -seed "${SEED:-1}" -length "${DURATION:-10m}" \
    -failovers "${FAILOVERS:-3}" -- -standbys "${STANDBYS:-0}" -exactly-once="${EXACTLY_ONCE:-true}"
}

memory() {
  BROKER_CONF=log.ack.durability=os start_moldau "$work/broker" $((port + 3))
  "$work/fire" memory -broker "127.0.0.1:$((port + 3))" -dir "$work" -budget "${BUDGET_MIB:-128}"
}

for part; do
  case $part in
    faults | memory) "$part" || KEEP=1 failed=1 ;;
    *) die "usage: run.sh [faults] [memory]" ;;
  esac
done
exit "${failed:-0}"
