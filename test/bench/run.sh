#!/usr/bin/env bash
# run.sh compares Moldau with a warmed-up Apache Kafka at equal durability and prints the ratios.
# README.md describes the method. A missed target is reported; only a failed load fails the script.
#   NODES=1            1 or 3 brokers on each side; with 3, every partition has three replicas
#   TLS=1              one broker on each side with a TLS listener, without fsync; needs openssl
#   ROUNDS=3           measured runs of each load; the report has their medians
#   SECONDS_PER_RUN=4  duration of one run
#   WARMUP_LIMIT=300   seconds after which the warm-up of one load gives up; the report says so
#   LOADS="fetch e2e"  only these loads (loads.sh); by default all that the report shows
#   BROKER_BIN=PATH    measure this binary instead of building one
# Results go to test/bench/results/single, cluster or tls.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

# Whatever needs the network happens first. Then the script restarts in a network namespace that
# has only a loopback device, where a broker can listen on 0.0.0.0 without being reachable.
if [ -z "${BENCH_ISOLATED:-}" ]; then
  [ -n "${BROKER_BIN:-}" ] || make -s -C "$here/../.." build
  (cd "$here" && go build -o ../../bin/bench .)
  "$here/../harness/kafka/kafka.sh" install >/dev/null
  export BROKER_BIN=${BROKER_BIN:-$here/../../bin/moldau} BENCH_ISOLATED=no
  isolate=(unshare --net)
  [ "$(id -u)" = 0 ] || isolate+=(--map-root-user)
  if "${isolate[@]}" ip link set lo up; then
    BENCH_ISOLATED=yes exec "${isolate[@]}" sh -c 'ip link set lo up && exec "$0"' "$0"
  fi
fi

source "$here/../harness/lib.sh"
source "$here/loads.sh"
source "$here/tls.sh"
build_moldau
bench=$root/bin/bench port=${PORT:-19292} rounds=${ROUNDS:-3} warmup_limit=${WARMUP_LIMIT:-300}
RF=${NODES:-1} SECONDS_PER_RUN=${SECONDS_PER_RUN:-4} DISK=$work
case $RF in
  1)
    out=$here/results/single durable=auto target_flags=()
    loads="pipelined one-in-flight apiversions metadata offset-commit e2e raw-64k raw-1m produce fetch fanout partitions-5000"
    loads+=" txn txn-one-producer fetch-committed"
    ;;
  3) # With two or more in-sync replicas, auto does not wait for the disk: fsync does.
    out=$here/results/cluster durable=fsync target_flags=(-cluster)
    loads="one-in-flight e2e raw-64k produce txn txn-one-producer"
    ;;
  *) die "NODES is $RF; it must be 1 or 3" ;;
esac
tls_conf=
if [ -n "${TLS:-}" ]; then
  [ "$RF" = 1 ] || die "TLS=1 measures one broker; unset NODES"
  out=$here/results/tls target_flags=(-tls) loads="pipelined raw-64k raw-1m produce fetch"
  prepare_tls
fi
loads=${LOADS:-$loads}
need_room $((20 + SECONDS_PER_RUN * 3)) SECONDS_PER_RUN "$SECONDS_PER_RUN"
rm -rf "$out" && mkdir -p "$out/warmup"
touch "$out/limits.jsonl" "$out/warmup/table.md"

declare -A brokers_of pids_of
start() { # NAME kafka|moldau PORT
  if [ "$RF" = 1 ]; then
    "start_$2" "$work/$1" "$3"
    brokers_of[$1]=127.0.0.1:$3 pids_of[$1]=$broker_pid
  else
    "start_$2_cluster" "$work/$1" "$3"
    brokers_of[$1]=127.0.0.1:$3,127.0.0.1:$(($3 + 1)),127.0.0.1:$(($3 + 2)) pids_of[$1]=$broker_pids
  fi
}

# use CONFIGURATION points the loads at its brokers and sets their durability.
use() {
  local name setting
  case $1 in
    kafka) name=kafka setting=log.flush.interval.messages=9223372036854775807 ;; # the default
    kafka-flush) name=kafka setting=log.flush.interval.messages=1 ;;
    os | auto | fsync) name=moldau setting=log.ack.durability=$1 ;;
    isolation) name=moldau setting=log.ack.durability=os ;;
    wildcard) name=wildcard setting=log.ack.durability=os ;;
  esac
  brokers=${brokers_of[$name]} pids=${pids_of[$name]}
  call configure -config "$setting"
}

# configurations LOAD lists what the load runs against. Durability does not affect reads, and the
# congestion control only affects loads in which a broker sends records.
configurations() {
  if [ "$1" = fetch-committed ]; then # compares Moldau with itself
    echo isolation
    return
  fi
  echo kafka os
  [ -z "$tls_conf" ] || return 0
  case $1 in
    apiversions | metadata | fetch | consume) ;;
    *) if [ "$RF" = 1 ]; then echo kafka-flush auto; else echo kafka-flush fsync auto; fi ;;
  esac
  case $RF:$1 in
    3:* | *:fetch | *:consume | *:fanout* | *:e2e*) [ "$BENCH_ISOLATED" = no ] || echo wildcard ;;
  esac
}

# run_once LOAD runs the load and waits until its files are gone, so that the next run does not
# pay for them.
runs=0
run_once() {
  local deadline
  topic=bench-$((++runs))-$1
  run_load "$1"
  deadline=$((SECONDS + 300))
  while compgen -G "$work/*/node?/$topic*" >/dev/null; do
    [ "$SECONDS" -lt "$deadline" ] || KEEP=1 die "the files of deleted topic $topic are still in $work after 300 s"
    sleep 0.1
  done
  sync -f "$work"
}

warm_up() { # CONFIGURATION LOAD LIMIT_SECONDS
  local file=$out/warmup/$1-$2.jsonl begun=$SECONDS result=settled why
  [ ! -s "$file" ] || return 0 # done for an earlier load
  # A JVM needs many transactions, and setting up the producers of each run takes seconds.
  [ "$2" != txn ] || local SECONDS_PER_RUN=$((5 * SECONDS_PER_RUN))
  use "$1"
  while true; do
    run_once "$2" >>"$file"
    if why=$("$bench" warm "$file" 2>&1); then break; fi
    if [ $((SECONDS - begun)) -ge "$3" ]; then
      result="NOT settled: ${why#bench warm: }"
      break
    fi
  done
  echo "| $2 | $1 | $(wc -l <"$file") | $((SECONDS - begun)) | $result |" | tee -a "$out/warmup/table.md" >&2
}

measure() { # LOAD
  # One producer spends its time backing off, and would not warm a JVM up.
  local configuration warmup_load=${1/txn-one-producer/txn}
  for configuration in $(configurations "$1"); do
    case $configuration in
      kafka) warm_up kafka "$warmup_load" "$warmup_limit" ;;
      kafka-flush) warm_up kafka-flush "$warmup_load" $((warmup_limit / 4)) ;; # the same JVM, and mostly the same code
    esac
  done
  if [ "$1" = e2e ]; then "$bench" settle -dir "$work"; fi
  for _ in $(seq "$rounds"); do
    for configuration in $(configurations "$1"); do
      use "$configuration"
      run_once "$1" >>"$out/$configuration.jsonl"
    done
  done
}

table() { # TITLE MOLDAU KAFKA [FLAGS...]
  [ -s "$out/$2.jsonl" ] || return 0
  printf '\n## %s\n\n' "$1"
  "$bench" targets "${target_flags[@]}" "${@:4}" "$out/$2.jsonl" "$out/$3.jsonl"
}

report() {
  echo "Brokers on each side: $RF. Medians of $rounds runs of $SECONDS_PER_RUN s. Cores: $(nproc)." \
    "System congestion control: $(cat /proc/sys/net/ipv4/tcp_congestion_control)."
  echo "A ratio is Moldau's figure divided by Apache Kafka's. The floor is the ratio of a program that only moves the bytes."
  echo "Kafka's JIT is the share of Kafka's CPU that its compiler threads used in the measured runs."
  table "No fsync: ack.durability=os and Kafka's defaults" os kafka -limits "$out/limits.jsonl"
  table "With fsync: ack.durability=$durable and Kafka's flush.messages=1" "$durable" kafka-flush
  table "Defaults on both sides, which are different guarantees" auto kafka
  table "No fsync, and Moldau keeps the system's congestion control" wildcard kafka
  if [ -s "$out/isolation.jsonl" ]; then
    printf '\n## Moldau alone: fetches from a log in which every fifth transaction is aborted\n\n'
    "$bench" isolation "$out/isolation.jsonl"
  fi
  if [ "$BENCH_ISOLATED" = no ]; then
    printf '\nNot measured: Moldau with the congestion control of the system. That needs unshare, ip and network namespaces.\n'
  fi
  printf '\n## Warm-up of Apache Kafka\n\n| load | configuration | runs | seconds | result |\n| --- | --- | --- | --- | --- |\n'
  cat "$out/warmup/table.md"
}

loads_with_floor=' (fanout|produce|raw-64k|one-in-flight) '
if [[ -z $tls_conf && " $loads " =~ $loads_with_floor ]]; then
  "$bench" limits -only sync,broker -reps 3 -dir "$work" >"$out/limits.jsonl"
fi
# These settings only shorten the waits between runs.
no_waits=$'log.segment.delete.delay.ms=100\ngroup.initial.rebalance.delay.ms=0'$tls_conf
KAFKA_CONF=$no_waits$'\nlog.initial.task.delay.ms=100' start kafka kafka "$port"
BROKER_CONF=$no_waits start moldau moldau $((port + 100))
if [[ $BENCH_ISOLATED = yes && -z $tls_conf ]]; then
  # Only a listener that is bound to a loopback address switches to Reno (ADR 0013).
  # A cluster on any other address needs a secret.
  output=$("$moldau" secret new --out "$work/cluster.secret" 2>&1) || die "$output"
  LISTEN_HOST=0.0.0.0 BROKER_CONF=$no_waits$'\n'cluster.secret.file=$work/cluster.secret start wildcard moldau $((port + 200))
fi
for load in $loads; do
  say "measuring $load ($SECONDS s since the start)"
  measure "$load"
done
report >"$out/report.md"
cat "$out/report.md"
