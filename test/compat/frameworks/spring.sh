#!/usr/bin/env bash
# spring.sh has a transactional listener container of Spring Kafka (4.1.1) double the amount of each
# event. The listener throws four times after it has written a batch, which rolls the transaction
# back, and the broker is killed. The committed records must be those of a batch computation, in
# order for each key.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/common.sh"

fill() { part "$work/events" "$1" "$2" | produce "$bootstrap" events; } # FROM TO

build_java "$here/spring/pom.xml" "$here/spring/Doubler.java"
events "$records" >"$work/events"
start_broker
create_topic events 3
create_topic doubled 2

fill 0 50
launch spring "${java[@]}" Doubler "$bootstrap" $((records / 4))
await "commit of half of the events" has_committed doubled 50
fill 50 75
crash_broker
fill 75 100
await "commit of all events after the broker's restart" has_committed doubled 100
stop "$pid"

awk -F'[\t ]' '{ print $1 "\t" $2 " " 2 * $3 }' "$work/events" >"$work/doubled"
equal_by_key "$work/doubled" doubled || fail "the output is not that of a batch"
rollbacks=$(grep -cx "rolling back" "$work/spring.log" || true)
[ "$rollbacks" -gt 0 ] && [ "$(aborted doubled)" -ge "$rollbacks" ] || fail "no written batch was rolled back"
echo "   Spring Kafka 4.1.1: $records events as in a batch after $rollbacks rollbacks and a kill of the broker;" \
  "$(aborted doubled) records were aborted"
