#!/usr/bin/env bash
# run.sh checks that Moldau's worker takes over the file connectors of Apache Kafka's, with and without
# exactly-once, and that it runs on Apache Kafka's broker. It needs a JDK and curl.
#   PORT=25092   the first of the ports, of which it uses up to 100
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
source "$root/test/connect/workers.sh"
port=${PORT:-25092} pause=0.2
build_moldau

lines() { seq -f "$1 %.0f" "$2" "$3"; }
topic_lines() { "$moldau" cat "$1" -b "127.0.0.1:$port" -e --isolation committed -f '%v\n'; }
stored() { curl -fs "$rest/connectors/$1/offsets" | grep -qE "\"position\": ?$2[,}]"; }
ends_alike() { [ -f "$2" ] && [ "$(tail -1 "$1")" = "$(tail -1 "$2")" ]; }
size() { wc -c <"$1"; }

# check_copy NAME: once $work/NAME.out has caught up, it and the topic must equal $work/NAME.in.
check_copy() {
  await "the source's last offset" stored "$1-source" "$(size "$work/$1.in")"
  await "the sink's last line" ends_alike "$work/$1.in" "$work/$1.out"
  topic_lines "$1" | cmp - "$work/$1.in" || die "topic $1 differs from the source's file"
  cmp "$work/$1.out" "$work/$1.in" || die "the sink's file differs from the source's"
}

create_copy() { # NAME [SOURCE_SETTING...]
  "$moldau" topic create "$1" -p 1 -b "127.0.0.1:$port" >/dev/null
  create_connector "$1-source" "$file_source" "file=$work/$1.in" "topic=$1" "${@:2}"
  create_connector "$1-sink" "$file_sink" "file=$work/$1.out" "topics=$1"
}

take_over() { # disabled|enabled
  local name=copy-$1 properties=$work/$1.properties
  worker_properties "$properties" "$port" $((port + 10)) "workers-$1" "exactly.once.source.support=$1"
  lines line 1 50000 >"$work/$name.in"
  lines žluťoučký 1 1000 >"$work/$name.utf8"
  start_worker kafka "$properties" $((port + 10))
  create_copy "$name"
  create_connector utf8 "$file_source" "file=$work/$name.utf8" "topic=$name-utf8"
  check_copy "$name"
  # Kafka's source counts characters, and resumes at that many bytes.
  await "the offset in characters" stored utf8 "$(LC_ALL=C.UTF-8 wc -m <"$work/$name.utf8")"
  stop_broker "$worker_pid"

  lines line 50001 100000 >>"$work/$name.in"
  lines žluťoučký 1001 2000 >>"$work/$name.utf8"
  start_worker moldau "$properties" $((port + 10))
  check_copy "$name"
  await "the offset in bytes" stored utf8 "$(size "$work/$name.utf8")"
  topic_lines "$name-utf8" | awk '!seen[$0]++' | cmp - "$work/$name.utf8" || die "lines that are not ASCII were lost or split"
  stop_broker "$worker_pid"
  say "ok: took over from Kafka's worker with exactly.once.source.support=$1"
}

on_kafka() {
  local properties=$work/on-kafka.properties
  worker_properties "$properties" "$port" $((port + 10)) workers exactly.once.source.support=enabled session.timeout.ms=6000
  lines line 1 50000 >"$work/copy.in"
  start_worker moldau "$properties" $((port + 10))
  create_copy copy exactly.once.support=required batch.size=500
  check_copy copy
  # The worker is killed while the source writes. The sink, which may repeat lines, is stopped for that.
  curl -fsS -X PUT "$rest/connectors/copy-sink/stop"
  await "the sink to stop" sink_has_left
  lines line 50001 300000 >>"$work/copy.in"
  pause=0.01 await "the source to go on" has_advanced
  kill -9 "$worker_pid"
  wait "$worker_pid" 2>/dev/null || true
  start_worker moldau "$properties" $((port + 10))
  curl -fsS -X PUT "$rest/connectors/copy-sink/resume"
  check_copy copy
  stop_broker "$worker_pid"
  say "ok: copied a file exactly once on Apache Kafka's broker, across a kill"
}

sink_has_left() { curl -fs "$rest/connectors/copy-sink/status" | grep -qE '"tasks": ?\[\]' && ! "$moldau" group describe connect-copy-sink -b "127.0.0.1:$port" | grep -q Stable; }
has_advanced() { ! stored copy-source "$(size "$work/copy.out")"; }

BROKER_CONF=group.initial.rebalance.delay.ms=0 start_moldau "$work/moldau" "$port"
take_over disabled
take_over enabled
stop_broker "$broker_pid"
KAFKA_CONF=group.initial.rebalance.delay.ms=0 start_kafka "$work/kafka" "$port"
on_kafka
