#!/usr/bin/env bash
# cluster.sh [ROUNDS] measures three Moldau brokers against three of Apache Kafka 4.3.1 in turn, every partition replicated on all
# of them, and prints ratios and the project's bars. Moldau and Apache Kafka run with their defaults, but for how soon
# files of deleted topics go. Results: test/bench/results/.
# What Apache Kafka takes falls to a third and less while its code is compiled. The bars' reference was two runs of 4 s, and its figures are
# those of a young Apache Kafka: so this is the standard set, twice, from the start of the brokers. WARMUP=2 leaves out what the first two rounds found.
# Exit status 1 where a bar is missed. ROUNDS: 2. SECONDS_PER_RUN: 4. PORT: 19292 and up. BROKER_BIN measures that binary.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
rounds=${1:-2} port=${PORT:-19292} warmup=${WARMUP:-0} out=$root/test/bench/results
export RF=3 SECONDS_PER_RUN=${SECONDS_PER_RUN:-4} LOADS="produce consume reqs e2e" NO_GROUPS=1 DISK=$work
need_room $((20 + SECONDS_PER_RUN * 6)) SECONDS_PER_RUN "$SECONDS_PER_RUN"
mkdir -p "$out" && rm -f "$out"/cluster-*
build_moldau
bench=$work/bench
(cd "$root/test/bench" && go build -o "$bench" .)

addresses() { printf '127.0.0.1:%s,127.0.0.1:%s,127.0.0.1:%s' "$1" $(($1 + 1)) $(($1 + 2)); }
# Or files would go a minute after their topic, perhaps while another load is measured.
export KAFKA_CONF=log.segment.delete.delay.ms=1000 BROKER_CONF=log.segment.delete.delay.ms=1000
start_kafka_cluster "$work/kafka" "$port"; kafka_pids=$broker_pids
start_moldau_cluster "$work/moldau" $((port + 100)); moldau_pids=$broker_pids

for round in $(seq $((warmup + rounds))); do
  say "round $round of $((warmup + rounds))"
  to=$out/cluster
  if [ "$round" -le "$warmup" ]; then to=$out/cluster-warmup; fi
  "$bench" limits -only broker -reps 3 -dir "$work" >>"$to-limits.jsonl" # beside idle brokers
  "$root/test/bench/matrix.sh" "$bench" "$(addresses "$port")" "$kafka_pids" 1 >>"$to-kafka.jsonl"
  "$root/test/bench/matrix.sh" "$bench" "$(addresses $((port + 100)))" "$moldau_pids" 1 >>"$to-moldau.jsonl"
done

status=0
{
  echo "commit $(git -C "$root" rev-parse --short HEAD 2>/dev/null || echo unknown), $rounds rounds of $SECONDS_PER_RUN s a load, three brokers each, $(nproc) cores"
  printf '\n'
  "$bench" bars -cluster -limits "$out/cluster-limits.jsonl" "$out/cluster-moldau.jsonl" "$out/cluster-kafka.jsonl" || status=1
  printf '\n'
  "$bench" ratio "$out/cluster-moldau.jsonl" "$out/cluster-kafka.jsonl"
} >"$out/cluster-report.md"
cat "$out/cluster-report.md"
exit "$status"
