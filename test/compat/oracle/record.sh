#!/usr/bin/env bash
# record.sh [check] starts Apache Kafka 4.4.0, as one node and then as three, records its answers into testdata, and
# checks that two more runs get the same ones. With "check" it only compares. About 4 min. PORT: 19942.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
source "$root/test/compat/oracle/reporter.sh"
port=${PORT:-19942}
cd "$root"
go_test -c -o "$work/oracle.test" ./test/compat/oracle
cd test/compat/oracle
mode=${1:-record}
export ORACLE_REFERENCE=1

runs=(-record=false -record=false)
[ "$mode" = check ] || runs=(-record "${runs[@]}")

for run in "${runs[@]}"; do # each on a new node: the scenario begins without __share_group_state
  KAFKA_CONF=$reporter start_kafka "$work/kafka" "$port"
  MOLDAU_BOOTSTRAP=127.0.0.1:$port "$work/oracle.test" -test.v -test.run EveryServedVersion "$run"
  "$kafka" stop "$work/kafka"
done
KAFKA_HEAP=512M start_kafka_cluster "$work/cluster" "$port"
for run in "${runs[@]}"; do
  MOLDAU_CLUSTER_BOOTSTRAP=127.0.0.1:$port "$work/oracle.test" -test.v -test.run ThreeNodes "$run"
done
