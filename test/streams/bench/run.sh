#!/usr/bin/env bash
# run.sh measures the streams package beside Kafka Streams 4.4.0, against one Moldau node. It needs a JDK and
# about 15 minutes. A missed target is reported and does not fail the script.
#   WORKLOADS="map join"   some of: map count-100k count-1m join join-large sliding exactly-once resume
#   SIDES=go               only one library: go or java
#   PROFILES=/some/dir     where the Go workers write CPU profiles
#   PORT=20292             the broker's port
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-20292} sides=${SIDES:-go java}
build_moldau
(cd "$root" && go build -o "$work/bench" ./test/streams/bench)
if [[ $sides == *java* ]]; then
  javac -proc:none -d "$work/classes" -cp "$("$kafka" install)/*" "$root/test/streams/bench/Worker.java"
fi
BROKER_CONF=$'log.ack.durability=os\ngroup.initial.rebalance.delay.ms=0' start_moldau "$work/broker" "$port"
CP=$work/classes "$work/bench" -brokers "127.0.0.1:$port" -dir "$work" -kafka "$kafka" -workloads "${WORKLOADS:-}" -sides "$sides"
