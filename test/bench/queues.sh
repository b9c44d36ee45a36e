#!/usr/bin/env bash
# queues.sh compares share groups with a warmed-up Apache Kafka's, on one partition of one broker and
# without fsync on either side. A missed target is reported; only a failed load fails the script.
#   SIZES=100         bytes of a record's value; a list measures each
#   MB=200            size of the topic for each size
#   ROUNDS=3          measured runs of each load; the report has their medians
#   WARMUP_LIMIT=75   seconds after which Kafka's warm-up gives up; the report says so
#   BROKER_BIN=PATH   measure this binary instead of building one
# Results go to test/bench/results/queues.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19292} sizes=${SIZES:-100} mb=${MB:-200} rounds=${ROUNDS:-3}
out=$root/test/bench/results/queues bench=$root/bin/bench
need_room $((5 + mb / 200)) MB "$mb"
rm -rf "$out" && mkdir -p "$out"
build_moldau
(cd "$root/test/bench" && go build -o "$bench" .)

run() { # SIZE WORKERS FLAGS...
  "$bench" queue -topic "jobs-$1" -size "$1" -fill "$mb" -workers "$2" "${@:3}"
}

fill() { # FLAGS...
  for size in $sizes; do run "$size" 1 "$@" >/dev/null; done
  sync -f "$work"
}

# These settings only shorten the wait for each run's new group.
no_waits=$'group.share.assignment.interval.ms=0\noffsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1'
KAFKA_CONF=$no_waits start_kafka "$work/kafka" "$port"
on_kafka=(-brokers "127.0.0.1:$port" -pid "$broker_pid")
fill "${on_kafka[@]}"

# A JVM compiles what it has run often, so Kafka also gets many fetches of one batch.
say "warming Kafka up ($SECONDS s since the start)"
begun=$SECONDS warmup=settled size=${sizes%% *}
while true; do
  for _ in 1 2 3; do run "$size" 8 "${on_kafka[@]}" -max-records 1 -duration 5s >/dev/null; done
  run "$size" 8 "${on_kafka[@]}" >>"$out/warmup.jsonl"
  if why=$("$bench" warm "$out/warmup.jsonl" 2>&1); then break; fi
  if [ $((SECONDS - begun)) -ge "${WARMUP_LIMIT:-75}" ]; then
    warmup="NOT settled: ${why#bench warm: }"
    break
  fi
done
warmup="$((SECONDS - begun)) s, $warmup"

BROKER_CONF=$no_waits$'\nlog.ack.durability=os' start_moldau "$work/moldau" $((port + 100))
on_moldau=(-brokers "127.0.0.1:$((port + 100))" -pid "$broker_pid")
fill "${on_moldau[@]}"

say "measuring ($SECONDS s since the start)"
for _ in $(seq "$rounds"); do
  for size in $sizes; do
    for workers in 1 8 64; do
      run "$size" "$workers" "${on_kafka[@]}" >>"$out/kafka.jsonl"
      run "$size" "$workers" "${on_moldau[@]}" >>"$out/plain.jsonl"
      run "$size" "$workers" "${on_moldau[@]}" -group-config share.key.order.enable=true >>"$out/ordered.jsonl"
    done
  done
done
sound "$work/moldau/moldau.log"

{
  echo "Medians of $rounds runs. Cores: $(nproc). Kafka's warm-up: $warmup."
  echo "The rows plain and ordered are Moldau's, without and with order by key."
  echo
  "$bench" queues "$out"
} | tee "$out/report.md"
