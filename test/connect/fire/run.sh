#!/usr/bin/env bash
# run.sh tests Connect workers under faults, with real processes; doc.go describes it.
# After a failure the logs and the data are kept.
#   DURATION=10m         how long faults are injected
#   SEED=1               which faults are injected, and for how long
#   EXACTLY_ONCE=false   runs the sources at least once, which must fail
#   PORT=20392           the first port
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-20392}
build_moldau
(cd "$root" && go build -o "$work/fire" ./test/connect/fire)

BROKER_CONF=$'min.insync.replicas=2\noffsets.topic.num.partitions=4\ntransaction.state.log.num.partitions=4' \
  cluster_properties "$work" "$port"
"$work/fire" -moldau "$moldau" -dir "$work" -port "$port" -seed "${SEED:-1}" -length "${DURATION:-10m}" \
  -exactly-once="${EXACTLY_ONCE:-true}" || { KEEP=1; exit 1; }
