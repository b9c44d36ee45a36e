#!/usr/bin/env bash
# flink.sh has Flink (2.2.1, in-process cluster) write running sums through its exactly-once Kafka
# sink. A task fails twice: once between a checkpoint and its commit, so that recovery must commit
# the transaction, and once in a transaction, which recovery must abort. Then the broker is killed.
# The committed sums must be those of a batch computation, in order for each key.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/common.sh"

fill() { part "$work/events" "$1" "$2" | produce "$bootstrap" events; } # FROM TO
logged() { grep -qx "$1" "$work/flink.log"; }

build_java "$here/flink/pom.xml" "$here/flink/RunningSums.java"
events "$records" >"$work/events"
start_broker
create_topic events 3
create_topic sums 2

fill 0 60
launch flink "${java[@]}" --add-opens java.base/java.util=ALL-UNNAMED --add-opens java.base/java.lang=ALL-UNNAMED \
  RunningSums "$bootstrap" $((port + 2))
await "task failure before a commit" logged "failing before a commit"
await "task failure in a transaction" logged "failing in a transaction"
await "commit of 60 % of the sums" has_committed sums 60
[ "$(aborted sums)" -gt 0 ] || fail "the task failures left no aborted records"
fill 60 80
crash_broker
fill 80 100
await "commit of all sums after the broker's restart" has_committed sums 100
stop "$pid"

awk -F'[\t ]' '{ print $1 "\t" $2 " " (sum[$1] += $3) }' "$work/events" >"$work/sums"
equal_by_key "$work/sums" sums || fail "the sums are not those of a batch"
echo "   Flink 2.2.1, exactly once: $records running sums as in a batch after two task failures and a kill of the broker;" \
  "$(aborted sums) records were aborted"
