#!/usr/bin/env bash
# run.sh measures the file connectors of Moldau's worker beside Apache Kafka's, against one Moldau node. It
# needs Linux, a JDK and curl. A missed target does not fail the script; a lost or repeated line does.
#   RECORDS=2000000        of 100 bytes
#   SIDES="moldau kafka"   the workers to measure
#   PORT=25292             the first of the ports, of which it uses up to 100
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
source "$root/test/connect/workers.sh"
port=${PORT:-25292} records=${RECORDS:-2000000}
build_moldau
BROKER_CONF=$'log.ack.durability=os\ngroup.initial.rebalance.delay.ms=0' start_moldau "$work/broker" "$port"

awk -v n="$records" 'BEGIN { for (i = 0; i < n; i++) printf "%010d%090d\n", i, 0 }' >"$work/in"

cpu_ticks() { awk '{ print $14 + $15 }' "/proc/$worker_pid/stat"; }
topic_is_full() {
  [ "$("$moldau" cat "$1" -b "127.0.0.1:$port" --from -1 -e -f '%o\n' | awk '{ n += $1 + 1 } END { print n + 0 }')" -ge "$records" ]
}
file_is_full() { [ -f "$work/out" ] && [ "$(stat -c %s "$work/out")" -ge "$(stat -c %s "$work/in")" ]; }

# measure SIDE source|sink runs a new worker, of a new group, until it has moved all records.
measure() {
  local side=$1 kind=$2 begun=$EPOCHREALTIME ready idle
  worker_properties "$work/worker.properties" "$port" $((port + 10)) "$side-$kind"
  pause=0.01 start_worker "$side" "$work/worker.properties" $((port + 10))
  ready=$EPOCHREALTIME idle=$(cpu_ticks)
  if [ "$kind" = source ]; then
    create_connector "$side-source" "$file_source" "file=$work/in" "topic=$side"
    pause=0.3 await "the topic to fill" topic_is_full "$side"
  else
    create_connector "$side-sink" "$file_sink" "file=$work/out" "topics=$side"
    await "the file to fill" file_is_full
  fi
  awk -v name="$side $kind" -v n="$records" -v hz="$(getconf CLK_TCK)" -v all="$(cpu_ticks)" -v idle="$idle" -v begun="$begun" -v ready="$ready" '
    /^VmHWM/ { printf "%-14s %8.2f %14.0f %14.0f %9.0f %9.2f\n", name, all / hz, n * hz / all, n * hz / (all - idle), $2 / 1024, ready - begun }
  ' "/proc/$worker_pid/status"
  stop_broker "$worker_pid"
}

printf '%-14s %8s %14s %14s %9s %9s\n' worker 'CPU s' 'records/CPU s' 'without start' 'peak MiB' 'ready, s'
for side in ${SIDES:-moldau kafka}; do
  "$moldau" topic create "$side" -p 4 -b "127.0.0.1:$port" >/dev/null
  measure "$side" source
  measure "$side" sink
  LC_ALL=C sort "$work/out" | cmp - "$work/in" || die "$side's connectors lost or repeated lines"
  rm "$work/out"
done
