#!/usr/bin/env bash
# kafka.sh runs the HTTP API's tests that need only Kafka's protocol against Apache Kafka. About 1 min. PORT: 19592
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19592}
KAFKA_HEAP=512M KAFKA_CONF='offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
group.initial.rebalance.delay.ms=0' start_kafka "$work/kafka" "$port"
cd "$root"
go_test -count=1 -parallel 1 -run '^TestAny' ./test/integration/services -brokers "127.0.0.1:$port"
