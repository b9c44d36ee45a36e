#!/usr/bin/env bash
# Runs the scripts of internal/cli/testdata/kafka and kafka-process, which make test runs against Moldau,
# against Apache Kafka. SCRIPTS=REGEX selects some; PORT moves the broker.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"

port=${PORT:-26900}
cd "$root"
go_test -c -o "$work/cli.test" ./internal/cli
KAFKA_CONF="group.initial.rebalance.delay.ms=0
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS" start_kafka "$work/kafka" "$port"
cd internal/cli
SCRATCH_KAFKA_BROKERS=127.0.0.1:$port "$work/cli.test" -test.timeout 30m -test.run "^Test(Real)?KafkaScripts\$/${SCRIPTS:-}"
