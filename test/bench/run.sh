#!/usr/bin/env bash
# run.sh [ROUNDS] measures Moldau against Apache Kafka 4.3.1 in turn and prints ratios and the project's bars.
# Moldau runs twice: with log.ack.durability=os (what Kafka does) and with its defaults, but for how soon files
# of deleted topics go. Results: test/bench/results/.
# Exit status 1 where a bar of the durability=os run is missed. ROUNDS: 3. SECONDS_PER_RUN: 8. PORT: 19292 and up.
# BROKER_BIN measures that binary; BENCH_SELF=1 puts a second Apache Kafka in Moldau's place, to try the script.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
rounds=${1:-3} port=${PORT:-19292} out=$root/test/bench/results
# Up to 3 GB lie on the disk at once for each second of a load, and matrix.sh stops below 20 GB: better now than in the middle.
need_room $((20 + ${SECONDS_PER_RUN:-8} * 4)) SECONDS_PER_RUN "${SECONDS_PER_RUN:-8}"
mkdir -p "$out" && rm -f "$out"/*.jsonl
[ -n "${BENCH_SELF:-}" ] || build_moldau
bench=$work/bench
(cd "$root/test/bench" && go build -o "$bench" .)

# Files go a second after their topic, not a minute: that may be in the middle of another load, and would count as its CPU time.
export KAFKA_CONF=log.segment.delete.delay.ms=1000
start_ours() { # DIR PORT CONF
  if [ -n "${BENCH_SELF:-}" ]; then start_kafka "$1" "$2"; else BROKER_CONF=$KAFKA_CONF$'\n'$3 start_moldau "$1" "$2"; fi
}

measure() { # NAME PORT PID
  "$root/test/bench/matrix.sh" "$bench" "127.0.0.1:$2" "$3" 1 >>"$out/$1.jsonl"
  kill -0 "$3" 2>/dev/null || KEEP=1 die "the broker $1 ended; its log is in $work/$1"
}

"$bench" limits -only disk -reps 3 -dir "$work" >"$out/limits.jsonl"
start_kafka "$work/kafka" "$port"; kafka_pid=$broker_pid
start_ours "$work/os" $((port + 100)) log.ack.durability=os; os_pid=$broker_pid
start_ours "$work/defaults" $((port + 200)) ''; defaults_pid=$broker_pid

export NO_GROUPS='' DISK=$work
"$bench" serves -brokers "127.0.0.1:$((port + 100))" -key 11 2>/dev/null || NO_GROUPS=1
for round in $(seq "$rounds"); do
  say "round $round of $rounds"
  "$bench" limits -only net -reps 3 -mib 256 -dir "$work" >>"$out/limits.jsonl" # beside idle brokers
  "$bench" limits -only broker -reps 3 -dir "$work" >>"$out/limits.jsonl"
  measure kafka "$port" "$kafka_pid"
  measure os $((port + 100)) "$os_pid"
  measure defaults $((port + 200)) "$defaults_pid"
done

report() {
  local status=0 mode
  echo "commit $(git -C "$root" rev-parse --short HEAD 2>/dev/null || echo unknown), $rounds rounds, $(nproc) cores"
  for mode in os defaults; do
    printf '\n## Moldau, log.ack.durability: %s\n\n' "$mode"
    "$bench" bars -limits "$out/limits.jsonl" "$out/$mode.jsonl" "$out/kafka.jsonl" || [ "$mode" = defaults ] || status=1
    printf '\n'
    "$bench" ratio "$out/$mode.jsonl" "$out/kafka.jsonl"
  done
  return "$status"
}
status=0
report >"$out/report.md" || status=1
cat "$out/report.md"
exit "$status"
