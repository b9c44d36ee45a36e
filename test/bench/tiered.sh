#!/usr/bin/env bash
# tiered.sh measures tiered storage with a directory as the bucket, beside Apache Kafka with the storage
# plugin of its tests. Then it measures Moldau's cold reads from a slow bucket, and its moves.
# A missed target is reported; only a failed run fails the script. It needs jq.
#   MB=1000            size of each topic, which has one partition
#   ROUNDS=3           measured rounds; the report has their medians
#   WARMUP=2           rounds before those, which are not measured
#   DELAY=50           milliseconds that the slow bucket adds to each request
#   REST=5s            how long a producer's latency is measured before an upload or a read
#   BROKER_BIN=PATH    measure this binary instead of building one
# Results go to test/bench/results/tiered.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19292} mb=${MB:-1000} rounds=${ROUNDS:-3} delay=${DELAY:-50}
out=$root/test/bench/results/tiered bench=$root/bin/bench
need_room $((5 + mb * (3 + 2 * rounds + 2 * ${WARMUP:-2}) / 1000)) MB "$mb"
rm -rf "$out" && mkdir -p "$out"
build_moldau
(cd "$root/test/bench" && go build -o "$bench" .)

# Apart from the first and the two for Kafka's metadata topic, these settings only shorten waits.
tiered="remote.log.storage.system.enable=true
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
remote.log.manager.task.interval.ms=500
log.retention.check.interval.ms=500
log.initial.task.delay.ms=500
log.segment.delete.delay.ms=100"

call() { "$bench" "$@" -brokers "127.0.0.1:$port" -pid "$broker_pid"; }
# With -records, -duration only decides how much free memory is touched first.
fill() { call produce -topic "$1" -records $((mb * 1000000 / 1024)) -duration "${mb}ms" -config segment.bytes=134217728 && sync -f "$work"; }
watched=(-rate 500 -rest "${REST:-5s}")

round() { # NAME NUMBER; costs are measured without the other producer
  fill "alone-$2" >>"$out/$1-produce.jsonl"
  call offload -topic "alone-$2" >>"$out/$1-upload.jsonl"
  call cold -topic "alone-$2" >>"$out/$1-read.jsonl"
  fill "watched-$2" >/dev/null
  call offload -topic "watched-$2" "${watched[@]}" >>"$out/$1-upload-watched.jsonl"
  call cold -topic "watched-$2" "${watched[@]}" >>"$out/$1-read-watched.jsonl"
}

measure() { # NAME
  call produce -topic bystander -records 1 >/dev/null
  for n in $(seq "${WARMUP:-2}"); do round "$1-warmup" "warmup-$n"; done
  for n in $(seq "$rounds"); do round "$1" "$n"; done
  stop_broker "$broker_pid"
}

new_bucket() { rm -rf "$work/bucket" && mkdir "$work/bucket"; }

mvn -q -B -f "$root/test/harness/kafka/pom.xml" dependency:copy -Dartifact=org.apache.kafka:kafka-storage:4.4.0:jar:test-fixtures -DoutputDirectory="$work/plugin" >&2
new_bucket
CP="$work/plugin/*" KAFKA_CONF="$tiered
remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
remote.log.metadata.manager.listener.name=PLAINTEXT
rsm.config.dir=$work/bucket" start_kafka "$work/kafka" "$port"
measure kafka

new_bucket
port=$((port + 100)) directory=$tiered$'\n'remote.storage.url=file://$work/bucket
BROKER_CONF=$directory start_moldau "$work/moldau" "$port"
measure moldau

# The broker starts with empty caches. It reports that it cannot write to this bucket, and need not.
"$bench" slow-bucket -port $((port + 9)) -dir "$work/bucket" -delay "${delay}ms" >"$work/slow.log" 2>&1 &
started+=("$!")
wait_port $((port + 9)) "$!" "$work/slow.log"
BROKER_CONF="remote.log.storage.system.enable=true
remote.storage.url=s3://bench
remote.storage.endpoint=http://127.0.0.1:$((port + 9))
remote.storage.region=us-west-2
remote.storage.access.key.id=bench
remote.storage.secret.access.key=bench" start_moldau "$work/moldau" "$port"
for n in $(seq "$rounds"); do
  call cold -topic "alone-$n" >>"$out/moldau-slow.jsonl"
  call cold -topic "watched-$n" "${watched[@]}" >>"$out/moldau-slow-watched.jsonl"
done
stop_broker "$broker_pid"

new_bucket
port=$((port + 100))
BROKER_CONF=$directory start_moldau_cluster "$work/cluster" "$port"
broker_pid=$broker_pids at=1
fill moved >/dev/null
call move -topic moved -to "$at" >/dev/null
for kind in local tiered; do
  [ "$kind" = local ] || call offload -topic moved >/dev/null
  for _ in $(seq "$rounds"); do
    at=$((3 - at))
    call move -topic moved -to "$at" >>"$out/moldau-move-$kind.jsonl"
  done
done
sound "$work"/moldau/moldau.log "$work"/cluster/node?.log

median() { jq -s "map($2) | sort | .[length / 2 | floor] * 100 | round / 100" "$out/$1.jsonl"; } # FILE EXPRESSION
ratio() { jq -n "if $2 == 0 then \"-\" else $1 / $2 * 100 | round / 100 end" -r; }
both() { echo "$(median "moldau-$1" "$2") | $(median "kafka-$1" "$2")"; }
cpu='.broker.cpu_s_per_gb // 0' p99='.extra.p99_us_during / .extra.p99_us_at_rest'
share() { ratio "$(median "$1-upload" "$cpu")" "$(median "$1-produce" "$cpu")"; }
tee "$out/report.md" <<END
Medians of $rounds rounds with topics of $mb MB. Cores: $(nproc).

| Measure | Moldau | Apache Kafka | Target |
| --- | --- | --- | --- |
| Producing, CPU seconds per GB | $(both produce "$cpu") | |
| Uploading, CPU seconds per GB | $(both upload "$cpu") | |
| Uploading over producing | $(share moldau) | $(share kafka) | at most 0.25 |
| Cold read from the directory, MB/s | $(both read .mb_s) | |
| Cold read from the directory, CPU seconds per GB | $(both read "$cpu") | |
| Cold read with $delay ms a request, MB/s | $(median moldau-slow .mb_s) | | at least 200 with 50 ms |
| Its first record, ms | $(median moldau-slow .extra.first_record_ms) | | three requests, $((3 * delay)) ms |
| Producer's p99 during an upload over at rest | $(both upload-watched "$p99") | at most 1.1 |
| The same during a cold read from the directory | $(both read-watched "$p99") | at most 1.1 |
| The same during a cold read with $delay ms | $(median moldau-slow-watched "$p99") | | at most 1.1 |
| Time of a move without tiering over with it | $(ratio "$(median moldau-move-local .seconds)" "$(median moldau-move-tiered .seconds)") | | at least 10 |
END
