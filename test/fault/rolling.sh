#!/usr/bin/env bash
# rolling.sh restarts the brokers of a cluster of three in turn, each when the cluster is well, under applications of the Java client,
# librdkafka (confluent-kafka of Python) and franz-go, with default settings, and judges what these were told: no error, and something of
# every partition every second. About 5 min.
#   ROUNDS=2           how many times each broker is restarted
#   PAUSE=45s          how long the cluster is left alone after each restart. With PAUSE=0s franz-go comes back to connections that died with the
#                      broker's last process: it notices when it uses them, and waits a second before it looks up an offset again. Within
#                      45 s it closes those that it does not use
#   CLIENTS="java librdkafka"   beside franz-go
# PORT: 19392 and up. Where something fails the histories, the data and the logs stay, and their place is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
source "$root/test/fault/rolling/clients.sh"
port=${PORT:-19392}
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)

applications=()
for client in ${CLIENTS-java librdkafka}; do
  "client_$client"
  applications+=(-with "$client=$command")
done
for id in 1 2 3; do
  KAFKA_CONF=${BROKER_CONF:-} "$kafka" properties "$work" "$port" 3 "$id" >"$work/node$id.properties"
done
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "$port" -rounds "${ROUNDS:-2}" -pause "${PAUSE:-45s}" "${applications[@]}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
