#!/usr/bin/env bash
# move.sh moves a topic back and forth between two of three brokers, and compares the brokers' CPU
# with a warmed-up Apache Kafka's. Then it measures a throttled move and the latency of producers.
# A missed target is reported; only a failed move fails the script.
#   MB=2000            size of the topic, which has six partitions with one replica
#   ROUNDS=3           measured unthrottled moves; the report has their medians
#   THROTTLE=52428800  bytes per second
#   WARMUP_LIMIT=300   seconds after which Kafka's warm-up gives up; the report says so
#   BROKER_BIN=PATH    measure this binary instead of building one
# Results go to test/bench/results/move.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19292} mb=${MB:-2000} rounds=${ROUNDS:-3} throttle=${THROTTLE:-52428800}
out=$root/test/bench/results/move bench=$root/bin/bench
need_room $((10 + mb / 250)) MB "$mb"
rm -rf "$out" && mkdir -p "$out"
build_moldau
(cd "$root/test/bench" && go build -o "$bench" .)

call() { "$bench" "$@" -brokers "127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))" -pid "$broker_pids"; }

fill() { # writes batches of 64 KiB, and gathers the partitions on broker 1
  call reqs -topic moved -partitions 6 -conns 6 -records 64 -requests $((mb * 1000000 / 6 / 65536)) -duration 5m \
    -config 'leader.replication.throttled.replicas=*,follower.replication.throttled.replicas=*' >/dev/null
  call move -topic moved -to 1 >/dev/null
  at=1
}

move() { # FLAGS...; from broker 1 to broker 2, or back
  sync -f "$work"
  call move -topic moved -to $((3 - at)) -source "$dir/node$at" "$@"
  at=$((3 - at))
}

measure() { # NAME
  for _ in $(seq "$rounds"); do move >>"$out/$1.jsonl"; done
}

# These settings only shorten the wait for the old replicas to be deleted.
no_waits=log.segment.delete.delay.ms=100
dir=$work/kafka
KAFKA_CONF=$no_waits$'\nlog.initial.task.delay.ms=100' start_kafka_cluster "$dir" "$port"
fill
begun=$SECONDS warmup=settled
until move >>"$out/warmup.jsonl" || die "a move failed on Apache Kafka"; why=$("$bench" warm "$out/warmup.jsonl" 2>&1); do
  if [ $((SECONDS - begun)) -ge "${WARMUP_LIMIT:-300}" ]; then
    warmup="NOT settled: ${why#bench warm: }"
    break
  fi
done
measure kafka
"$kafka" stop "$dir"

dir=$work/moldau port=$((port + 100)) started=()
BROKER_CONF=$no_waits start_moldau_cluster "$dir" "$port"
fill
for durability in os auto; do
  call configure -config "log.ack.durability=$durability"
  measure "$durability"
done
call configure -config "leader.replication.throttled.rate=$throttle,follower.replication.throttled.rate=$throttle"
call reqs -topic bystander -partitions 6 -rf 3 -conns 6 -requests 1 >/dev/null
move -rate 500 >"$out/throttled.jsonl"
sound "$dir"/node?.log

{
  echo "Medians of $rounds moves of $mb MB. Cores: $(nproc). Kafka's warm-up, $(wc -l <"$out/warmup.jsonl") moves: $warmup."
  echo
  "$bench" moves -throttle "$throttle" "$out"
} | tee "$out/report.md"
