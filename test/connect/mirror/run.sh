#!/usr/bin/env bash
# run.sh mirrors Apache Kafka 4.4.0 into Moldau under load, over a link that is delayed and cut, and
# then moves a consumer group. It takes about two minutes.
# run.sh bench measures the mirror beside MirrorMaker 2. A missed target does not fail the script.
#   DURATION=70s       how long the load lasts
#   RECORDS=6000000    how many records the benchmark mirrors
#   SIDES=go           only one side of the benchmark: go or java
#   PORT=20392         the first port; the others are up to 60 higher
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-20392}
source_port=$port target_port=$((port + 1)) link_port=$((port + 2)) linked_port=$((port + 3)) rest_port=$((port + 4))
build_moldau
(cd "$root" && go build -o "$work/mirror" ./test/connect/mirror)
suite=("$work/mirror" -source "127.0.0.1:$source_port" -target "127.0.0.1:$target_port" -rest "127.0.0.1:$rest_port" -dir "$work" -moldau "$moldau")

case ${1:-} in
  "")
    # The mirror's listener advertises the link, or its client would go around it after the first request.
    KAFKA_HEAP=512M KAFKA_CONF="listeners=PLAINTEXT://127.0.0.1:$source_port,LINKED://127.0.0.1:$linked_port,CONTROLLER://127.0.0.1:$((port + 51))
advertised.listeners=PLAINTEXT://127.0.0.1:$source_port,LINKED://127.0.0.1:$link_port
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LINKED:PLAINTEXT
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1" start_kafka "$work/source" "$source_port"
    start_moldau "$work/target" "$target_port"
    "${suite[@]}" -link "127.0.0.1:$link_port" -linked "127.0.0.1:$linked_port" -duration "${DURATION:-70s}" migrate
    ;;
  bench)
    BROKER_CONF=log.ack.durability=os
    start_moldau "$work/source" "$source_port"
    start_moldau "$work/target" "$target_port"
    "${suite[@]}" -kafka "$kafka" -records "${RECORDS:-6000000}" -sides "${SIDES:-go java}" bench
    ;;
  *) die "usage: run.sh [bench]" ;;
esac
sound "$work/target/moldau.log" "$work"/connect-go.log
