#!/usr/bin/env bash
# Checks that moldau group lag equals kafka-consumer-groups, on Moldau and on Apache Kafka. PORT moves the brokers.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"

port=${PORT:-26900}
build_moldau

# The groups are behind, past the end, behind the log start, before a transaction marker, and of both protocols.
make_groups() {
  "$moldau" topic create orders -p 2
  "$moldau" topic create payments
  seq 100 | "$moldau" put orders -p 0
  seq 7 | "$moldau" put orders -p 1
  seq 5 | "$moldau" put payments --atomic
  "$moldau" cat payments -n 5 # returns once the transaction has its marker
  "$moldau" group reset behind orders:0=40 orders:1=7 payments:0=5 --create --yes
  "$moldau" group reset outside orders:0=3 orders:1=20 --create --yes
  "$moldau" topic trim orders:0 --before 10 --yes
  for protocol in classic consumer; do
    "$kafka" kafka-console-consumer --bootstrap-server "$MOLDAU_BROKERS" --topic orders --group "$protocol" \
      --from-beginning --max-messages 30 --command-property "group.protocol=$protocol"
  done
}

compare() { # NAME PORT
  export MOLDAU_BROKERS=127.0.0.1:$2
  make_groups >/dev/null
  local columns='$3 ~ /^[0-9]+$/ { print $1, $2, $3, $4, $5, $6 }' # group, topic, partition, committed, end, lag
  "$moldau" group lag | awk "$columns" | sort >"$work/ours"
  "$kafka" kafka-consumer-groups --bootstrap-server "$MOLDAU_BROKERS" --describe --all-groups | awk "$columns" | sort >"$work/theirs"
  [ "$(cut -d' ' -f1 "$work/ours" | uniq | xargs)" = "behind classic consumer outside" ] || die "$1: groups are missing: $(cat "$work/ours")"
  # Moldau does not count the seven deleted records as lag (ADR 0050).
  sed 's/^outside orders 0 3 100 97$/outside orders 0 3 100 90/' "$work/theirs" >"$work/expected"
  diff "$work/expected" "$work/ours" || die "$1: the lag differs from kafka-consumer-groups (<)"
  say "$1: the lag equals kafka-consumer-groups in $(wc -l <"$work/ours") partitions"
}

start_moldau "$work/moldau" $((port + 1))
compare Moldau $((port + 1))
unset MOLDAU_BROKERS
start_kafka "$work/kafka" "$port"
compare "Apache Kafka" "$port"
