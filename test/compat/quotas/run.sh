#!/usr/bin/env bash
# Manages quotas with kafka-configs, checks that Java's producer and consumer stay within 15 % of a
# byte quota, and reports whether the flooding producer doubles a neighbour's p99. PORT: 26950.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"

port=${PORT:-26950}
rate=500000 records=15000 # of 1000 bytes: 30 s
export MOLDAU_BROKERS=127.0.0.1:$port
java_tool() { "$kafka" "$1" --bootstrap-server "$MOLDAU_BROKERS" "${@:2}"; }

within() { # WHAT RECORDS_PER_SECOND
  local percent
  percent=$(awk -v r="$2" -v q="$rate" 'BEGIN { printf "%.0f", r * 1000 * 100 / q }')
  say "$1: $percent % of its quota"
  [ "$percent" -ge 85 ] && [ "$percent" -le 115 ] || die "$1 is not within 15 % of its quota"
}

# p99 prints the p99 of an unthrottled client's round trips, in ms.
p99() {
  "$moldau" perf latency neighbour --duration 8s -o json |
    python3 -c 'import json, sys; print(json.load(sys.stdin)["end_to_end_latency_ms"]["p99"])'
}

build_moldau
start_moldau "$work/moldau" "$port"
"$moldau" topic create flood >/dev/null
"$moldau" topic create neighbour >/dev/null

flood=(--entity-type users --entity-default --entity-type clients --entity-name flood)
java_tool kafka-configs "${flood[@]}" --alter --add-config "producer_byte_rate=$rate,consumer_byte_rate=$rate"
java_tool kafka-configs "${flood[@]}" --describe | grep 'consumer_byte_rate=500000.*producer_byte_rate=500000\|producer_byte_rate=500000.*consumer_byte_rate=500000' ||
  die "kafka-configs does not show the quotas"

before=$(p99)
java_tool kafka-producer-perf-test --topic flood --num-records "$records" --record-size 1000 --throughput -1 \
  --command-property client.id=flood >"$work/producer" &
producer=$!
until grep -q 'records sent' "$work/producer"; do # its first report, after 5 s
  kill -0 "$producer" || die "the producer has exited"
  sleep 0.5
done
beside=$(p99)
wait "$producer"
after=$(p99)
within "Java's producer" "$(tail -1 "$work/producer" | awk '{ print $4 }')"

java_tool kafka-consumer-perf-test --topic flood --num-records "$records" --timeout 60000 \
  --command-property client.id=flood >"$work/consumer"
within "Java's consumer" "$(tail -1 "$work/consumer" | awk -F', ' '{ print $NF }')"

java_tool kafka-configs "${flood[@]}" --alter --delete-config producer_byte_rate,consumer_byte_rate
[ -z "$(java_tool kafka-configs "${flood[@]}" --describe)" ] || die "the quotas were not removed"

say "the neighbour's p99: $before ms before, $beside ms beside the flood, $after ms after"
awk -v a="$before" -v b="$beside" -v c="$after" 'BEGIN { exit !(b < a + c) }' || say "missed the target: the flood has doubled the neighbour's p99"
