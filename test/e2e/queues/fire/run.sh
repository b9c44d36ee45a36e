#!/usr/bin/env bash
# run.sh tests share groups under faults, with real processes; doc.go describes it.
# After a failure the logs, the journals and the data are kept.
#   DURATION=10m   how long faults are injected
#   SEED=1         the input, and which processes are killed when
#   PORT=20592     the first port
set -euo pipefail
source "$(dirname "$0")/../../../harness/lib.sh"
port=${PORT:-20592}
build_moldau
(cd "$root" && go build -o "$work/fire" ./test/e2e/queues/fire)

# Locks and sessions are short, so that many of them expire.
BROKER_CONF='min.insync.replicas=2
offsets.topic.num.partitions=3
share.coordinator.state.topic.num.partitions=3
share.coordinator.state.topic.segment.bytes=1048576
group.share.min.record.lock.duration.ms=1000
group.share.min.heartbeat.interval.ms=1000
group.share.heartbeat.interval.ms=1000
group.share.min.session.timeout.ms=6000
group.share.session.timeout.ms=6000' cluster_properties "$work" "$port"
"$work/fire" run -moldau "$moldau" -dir "$work" -port "$port" -seed "${SEED:-1}" -length "${DURATION:-10m}" || { KEEP=1; exit 1; }
