#!/usr/bin/env bash
# scale.sh measures three Moldau brokers with many partitions against the project's targets: 100 topics of 100 partitions made, a broker
# lost and back, the CPU of the idle ones; then 64 KiB batches into 10 and 10,000 partitions, and into 1 and 12, four rounds each, every other one in reverse order; the median of the ratios of each round counts.
# Each load is as many batches as there are partitions in all, however long that takes, and follows one batch to each of its partitions. That first
# turn makes their files, or has the kernel read their last pages again; it does not count, and its results are in scale-first.jsonl.
# Results: test/bench/results/. A missed target is only reported. TOPICS: 100. ROUNDS: 4, an even number. PORT: 19292 and up.
# BROKER_BIN measures that binary. With KEEP=1 data and logs stay, and their place is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19292} topics=${TOPICS:-100} rounds=${ROUNDS:-4} out=$root/test/bench/results
most=$((topics * 100))
need_room $((5 + rounds * topics / 10)) ROUNDS "$rounds" # all loads stay, three times on the disk; full it has brokers give up what they lead
mkdir -p "$out" && rm -f "$out"/scale*
build_moldau
bench=$work/bench
(cd "$root/test/bench" && go build -o "$bench" .)
addresses() { printf '127.0.0.1:%s,127.0.0.1:%s,127.0.0.1:%s' "$1" $(($1 + 1)) $(($1 + 2)); }

mkdir -p "$work/scale"
for id in 1 2 3; do "$kafka" properties "$work/scale" "$port" 3 "$id" >"$work/scale/node$id.properties"; done
"$bench" scale -brokers "$(addresses "$port")" -topics "$topics" -per-topic 100 -output "$work/scale/node{}.log" \
  -- "$moldau" server --config "$work/scale/node{}.properties" | tee "$out/scale.json"

port=$((port + 100))
start_moldau_cluster "$work/raw" "$port"
raw() { # PARTITIONS BATCHES
  local partitions=$1 conns=$(($1 == 1 ? 1 : 3)) spread=()
  [ "$conns" = 1 ] || spread=(-rotate)
  timeout 300 "$bench" reqs -api produce -topic "raw$partitions" -partitions "$partitions" -rf 3 -brokers "$(addresses "$port")" \
    -pid "$broker_pids" -depth 8 -records 64 -conns "$conns" "${spread[@]}" -requests $((($2 + conns - 1) / conns)) -duration 4m
}
for partitions in 1 10 12 "$most"; do raw "$partitions" 1 >/dev/null; done
# The more of the page cache is taken, the dearer its pages are: who came first in one round comes last in the next.
order="1 12 10 $most"
for _ in $(seq "$rounds"); do
  for partitions in $order; do
    raw "$partitions" "$partitions" >>"$out/scale-first.jsonl"
    raw "$partitions" "$most"
  done
  order=$(tr ' ' '\n' <<<"$order" | tac | paste -sd ' ')
done >"$out/scale-raw.jsonl"
"$bench" scales "$out/scale.json" "$out/scale-raw.jsonl" | tee "$out/scale.md"
