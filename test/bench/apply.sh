#!/usr/bin/env bash
# Times moldau apply, diff and export of TOPICS=5000 topics and twice as many ACLs, against one
# broker of each of SERVERS="moldau kafka". PORT moves the broker.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"

port=${PORT:-24400}
topics=${TOPICS:-5000}
file=$work/cluster.yaml
BROKER_CONF="authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS"

write_file() {
  local i
  printf 'version: 1\ntopics:\n'
  for ((i = 0; i < topics; i++)); do
    printf '  - name: topic-%d\n    partitions: 1\n    replicas: 1\n    configs:\n      retention.ms: 30d\n      max.message.bytes: 2MB\n' "$i"
  done
  printf 'acls:\n'
  for ((i = 0; i < 2 * topics; i++)); do
    printf '  - principal: User:app-%d\n    resource: topic\n    name: topic-%d\n    operations: [read]\n' $((i % 500)) $((i / 2))
  done
}

measure() { # SERVER RUNS COMMAND...: prints the median and the longest time of a command that must succeed
  local server=$1 runs=$2 TIMEFORMAT=%R
  shift 2
  for _ in $(seq "$runs"); do
    { time "$moldau" "$@" -b "127.0.0.1:$port" --timeout 2m >/dev/null 2>"$work/stderr"; } 2>&1 || die "$1 failed: $(cat "$work/stderr")"
  done | sort -n >"$work/times"
  printf '%-8s %-8s %4d %10.2f %10.2f\n' "$server" "$1" "$runs" "$(sed -n "$(((runs + 1) / 2))p" "$work/times")" "$(tail -1 "$work/times")"
}

build_moldau
write_file >"$file"
printf '%d topics, %d ACLs\n%-8s %-8s %4s %10s %10s\n' "$topics" $((2 * topics)) SERVER COMMAND RUNS 'MEDIAN s' 'LONGEST s'
for server in ${SERVERS:-moldau kafka}; do
  case $server in
    kafka) KAFKA_CONF=$BROKER_CONF start_kafka "$work/kafka" "$port" ;;
    *) start_moldau "$work/moldau" "$port" ;;
  esac
  measure "$server" 1 apply -f "$file"
  measure "$server" 5 diff -f "$file" --prune --scope topics --scope acls
  measure "$server" 5 export --scope topics --scope acls
  stop_broker "$broker_pid"
done
