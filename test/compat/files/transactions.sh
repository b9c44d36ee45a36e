#!/usr/bin/env bash
# transactions.sh has Moldau adopt a topic in which Apache Kafka has committed transactions, aborted
# one and left one open. run.sh ends with it. About 30 s. PORT: 19692 and up.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19692}
build_moldau

records() { # NAME...: 30 lines for each
  local name
  for name; do seq -f "$name-%g:value" 30; done
}

# put NAME starts a transaction that writes its records, and sets put_pid. Its input stays open, and
# so does the transaction, until $work/NAME.end exists.
put() {
  "$moldau" put orders -b "127.0.0.1:$port" --atomic --transaction-timeout 10m -K : 2>"$work/$1.err" < <(
    records "$1"
    while [ ! -e "$work/$1.end" ] && kill -0 $$ 2>/dev/null; do sleep 0.1; done
  ) &
  put_pid=$!
  started+=("$put_pid")
  written+=("$1")
  expect "writing $1" "$port" uncommitted "${written[@]}"
}

commit() { # NAME PID
  touch "$work/$1.end"
  wait "$2" || die "transaction $1 was not committed: $(cat "$work/$1.err")"
}

# expect waits until a consumer gets exactly the records of these transactions.
expect() { # WHEN PORT ISOLATION NAME...
  local deadline=$((SECONDS + 30))
  records "${@:4}" | sort >"$work/want"
  until "$moldau" cat orders -b "127.0.0.1:$2" --isolation "$3" -e -f '%k:%v\n' | sort | diff "$work/want" - >"$work/diff"; do
    [ "$SECONDS" -lt "$deadline" ] || { head "$work/diff" >&2; die "$1: a read_$3 consumer does not get exactly: ${*:4}"; }
    sleep 0.2
  done
}

adopt() { # NAME PORT PARTITION_DIRS...
  start_moldau "$work/$1" "$2"
  stop_broker "$broker_pid"
  cp -r "${@:3}" "$work/$1/node1/"
  "$moldau" topic adopt --config "$work/$1/server.properties" "$work/$1/node1" >/dev/null
  start_moldau "$work/$1" "$2"
}

start_kafka "$work/kafka" "$port"
"$moldau" topic create orders -b "127.0.0.1:$port" --partitions 3 >/dev/null
written=()
put first; commit first "$put_pid"
put aborted; kill "$put_pid"
! wait "$put_pid" || die "an interrupted put --atomic succeeded"
put second; commit second "$put_pid"
put open; open_pid=$put_pid
put third; commit third "$put_pid"
expect "Apache Kafka" "$port" committed first second
stop_broker "$broker_pid"
logs=$work/kafka/node1

adopt alone $((port + 20)) "$logs"/orders-*
expect "without __transaction_state" $((port + 20)) committed first second third
expect "without __transaction_state" $((port + 20)) uncommitted "${written[@]}"
echo "topic adopt without __transaction_state: the open transaction is aborted, and the others keep their outcomes"

# Moldau takes over Kafka's address, where the producer of the open transaction is still running.
adopt whole "$port" "$logs"/orders-* "$logs"/__transaction_state-*
expect "with __transaction_state" "$port" committed first second
commit open "$open_pid"
expect "after the commit" "$port" committed first second open third
put new; commit new "$put_pid"
expect "after a new transaction" "$port" committed first second open third new
sound "$work"/*/moldau.log
echo "topic adopt with __transaction_state: the open transaction stays open, and its producer commits it"
