#!/usr/bin/env bash
# run.sh checks share groups with Apache Kafka's KafkaShareConsumer, kafka-console-share-consumer and kafka-share-groups, and has
# kafka-dump-log decode what the coordinators have stored. About 2 min.
#   BROKER=moldau|kafka   what they run against: Apache Kafka shows that the checks are right. PORT: 19492
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/../../../harness/lib.sh"
port=${PORT:-19492}
export BROKER_CONF=$'group.share.min.record.lock.duration.ms=1000\noffsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1'
case ${BROKER:-moldau} in
  moldau) build_moldau; start_moldau "$work/broker" "$port" ;;
  kafka) KAFKA_CONF=$BROKER_CONF start_kafka "$work/broker" "$port" ;;
  *) die "BROKER is moldau or kafka" ;;
esac

tool() { # TOOL ARGS...; its output is in $work/out
  timeout 120 "$kafka" "$1" --bootstrap-server "127.0.0.1:$port" "${@:2}" >"$work/out" 2>&1 || die "$* failed: $(cat "$work/out")"
}
groups() { tool kafka-share-groups "$@"; }
says() { grep -Eq "$1" "$work/out" || die "no line like /$1/ in: $(cat "$work/out")"; }
lacks() { ! grep -E -m 3 "$1" "$work/out" >&2 || die "lines like /$1/ were not expected"; }
ok() { echo "ok     $1"; }

restart_broker() {
  stop_broker "$broker_pid"
  if [ "${BROKER:-moldau}" = kafka ]; then
    broker_pid=$("$kafka" again "$work/broker" 1 | sed -n 's/^pid //p')
    started+=("$broker_pid")
    wait_port "$port" "$broker_pid" "$work/broker/node1.log"
  else
    start_moldau "$work/broker" "$port"
  fi
}

check_clients() { # ShareClients creates the file to have the broker restarted
  "$kafka" java "$here/ShareClients.java" "127.0.0.1:$port" "$work/restart" &
  local clients=$!
  started+=("$clients")
  while kill -0 "$clients" 2>/dev/null && [ ! -e "$work/restart" ]; do sleep 0.1; done
  if [ -e "$work/restart" ]; then
    restart_broker
    rm "$work/restart"
  fi
  wait "$clients"
}

check_console_consumer() {
  tool kafka-topics --create --topic jobs
  tool kafka-configs --alter --group workers --add-config share.auto.offset.reset=earliest
  seq -f job-%g 0 9 | tool kafka-console-producer --topic jobs
  local consume=(kafka-console-share-consumer --topic jobs --group workers --max-messages 10 --formatter-property print.delivery=true)
  tool "${consume[@]}" --release
  says 'Delivery:1\sjob-9'
  tool "${consume[@]}"
  says 'Delivery:2\sjob-0'
  says 'total of 10 messages'
  ok "kafka-console-share-consumer releases and accepts"
}

check_describe() {
  echo job-10 | tool kafka-console-producer --topic jobs
  groups --describe --group workers --offsets
  says '^workers +jobs +0 +[0-9]+ +1 *$' # Apache Kafka's start offset may be behind
  "$kafka" kafka-console-share-consumer --bootstrap-server "127.0.0.1:$port" --topic jobs --group workers >"$work/member" 2>&1 &
  local member=$!
  started+=("$member")
  for _ in $(seq 600); do grep -q job-10 "$work/member" && break; sleep 0.1; done
  groups --list --state
  says '^workers +Stable'
  groups --describe --group workers --members --verbose
  says '^workers .* console-share-consumer .*jobs:0'
  groups --describe --group workers --state
  says '^workers .* Stable +1 *$'
  stop_broker "$member"
  ok "kafka-share-groups lists, and describes offsets, members and state"
}

check_changes() {
  groups --reset-offsets --group workers --topic jobs --to-earliest --execute
  groups --describe --group workers
  says '^workers +jobs +0 +0 +11 *$'
  tool kafka-console-share-consumer --topic jobs --group workers --max-messages 11 --formatter-property print.delivery=true
  says 'Delivery:1\sjob-0'
  groups --delete-offsets --group workers --topic jobs
  says '^jobs +Successful'
  groups --describe --group workers
  lacks '^workers +jobs'
  groups --delete --group workers
  says 'was successful'
  groups --list
  says '^implicit$'
  lacks '^workers$'
  ok "kafka-share-groups resets offsets, and deletes offsets and groups"
}

decodes() { # TOPIC DECODER PATTERN...
  local pattern
  "$kafka" kafka-dump-log "$2" --files "$work/broker/node1/$1-0/00000000000000000000.log" >"$work/out" 2>&1 || die "kafka-dump-log: $(tail "$work/out")"
  lacks 'Error at offset|Unknown record type|Exception|isvalid: false'
  for pattern in "${@:3}"; do says "$pattern"; done
  ok "kafka-dump-log decodes $1"
}

check_clients
check_console_consumer
check_describe
check_changes
decodes __consumer_offsets --offsets-decoder '"type":"1'{0,1,2,3,4,5}'"' '"subscribedTopicNames":\["jobs"\]' '"initializedTopics":\[\{.*"topicName":"jobs"'
decodes __share_group_state --share-group-state-decoder '"type":"'{0,1}'"' '"groupId":"workers".*"deliveryState":0,"deliveryCount":1'
[ "${BROKER:-moldau}" = kafka ] || sound "$work/broker/moldau.log"
