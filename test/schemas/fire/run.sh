#!/usr/bin/env bash
# run.sh tests the schema registry under faults, with real processes; doc.go describes it.
# "run.sh -start" measures its start instead. After a failure the logs and the data are kept.
#   BROKER=moldau   or kafka, for Apache Kafka
#   DURATION=5m     how long faults are injected
#   SEED=1          when faults are injected
#   PORT=21200      the broker's port; the instances are 10 and 11 above
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-21200}
build_moldau
(cd "$root" && go build -o "$work/fire" ./test/schemas/fire)

case ${BROKER:-moldau} in
moldau) start_moldau "$work/broker" "$port" ;;
kafka) "$kafka" install && start_kafka "$work/broker" "$port" ;;
*) die "BROKER is $BROKER; set it to moldau or kafka" ;;
esac
"$work/fire" -moldau "$moldau" -brokers "127.0.0.1:$port" -dir "$work" -port $((port + 10)) \
  -seed "${SEED:-1}" -length "${DURATION:-5m}" "$@" || { KEEP=1; exit 1; }
