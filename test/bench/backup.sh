#!/usr/bin/env bash
# backup.sh measures backups on one node, with a directory as the bucket: the CPU time that they add to
# producing, and the time from the start of moldau restore until the node serves. The last figure,
# a record of every partition, includes the download of a block of up to 4 MiB for each.
# A missed target is reported; only a failed run fails the script. It needs jq.
#   MB=10000 PARTITIONS=1000        the topic that is restored
#   CPU_MB=2000 CPU_PARTITIONS=12   the topic whose cost is measured
#   ROUNDS=3                        the report has their medians
#   BROKER_BIN=PATH                 measure this binary instead of building one
# For a smoke run, set MB=20 PARTITIONS=20 CPU_MB=50 ROUNDS=1. Results go to test/bench/results/backup.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19292} mb=${MB:-10000} partitions=${PARTITIONS:-1000} rounds=${ROUNDS:-3}
cpu_mb=${CPU_MB:-2000} cpu_partitions=${CPU_PARTITIONS:-12}
out=$root/test/bench/results/backup bench=$root/bin/bench
need_room $((5 + 3 * (mb > cpu_mb ? mb : cpu_mb) / 1000)) MB "$mb"
rm -rf "$out" && mkdir -p "$out"
build_moldau
(cd "$root/test/bench" && go build -o "$bench" .)

call() { "$bench" "$@" -brokers "127.0.0.1:$port" -timeout 30m; }
# With -records, -duration only decides how much free memory is touched first.
fill() { call produce -records $(($1 * 1000000 / 1024)) -partitions "$2" -duration "${1}ms" >/dev/null; } # MB PARTITIONS
backup_now() { "$moldau" backup now -b "127.0.0.1:$port" >/dev/null; }
backed_up() { mkdir -p "$1" && printf 'backup.enable=true\nremote.storage.url=file://%s\n' "$1"; } # BUCKET
cpu_ticks() { awk '{ print $14 + $15 }' "/proc/$broker_pid/stat"; }

discard() { # DIR
  stop_broker "$broker_pid"
  sound "$1/moldau.log"
  rm -rf "$1"
  sync -f "$work"
}

cost() { # without|with
  local conf='' before
  [ "$1" = without ] || conf=$(backed_up "$work/cost/bucket")
  BROKER_CONF=$conf start_moldau "$work/cost" "$port"
  before=$(cpu_ticks)
  fill "$cpu_mb" "$cpu_partitions"
  [ "$1" = without ] || backup_now
  jq -nc "{cpu_s_per_gb: (($(cpu_ticks) - $before) / $(getconf CLK_TCK) / $cpu_mb * 1000)}" >>"$out/$1.jsonl"
  discard "$work/cost"
}

restore() {
  local dir=$work/restored began prepared written first
  BROKER_CONF=$(backed_up "$dir/bucket") moldau_properties "$dir" "$port"
  began=$(date +%s.%N)
  "$moldau" restore --from "file://$work/bucket" --config "$dir/server.properties" --yes >/dev/null
  prepared=$(date +%s.%N)
  spawn_moldau "$dir/server.properties" "$dir/moldau.log"
  started+=("$broker_pid")
  wait_port "$port" "$broker_pid" "$dir/moldau.log"
  call spread -duration 0s >/dev/null
  written=$(date +%s.%N)
  call first -partitions 1 >/dev/null
  first=$(date +%s.%N)
  call first -partitions "$partitions" >/dev/null
  jq -nc "{command_s: ($prepared - $began), written_s: ($written - $began), first_s: ($first - $began),
    all_s: ($(date +%s.%N) - $began)}" >>"$out/restore.jsonl"
  discard "$dir"
}

for _ in $(seq "$rounds"); do
  cost without
  cost with
done

BROKER_CONF=$(backed_up "$work/bucket") start_moldau "$work/original" "$port"
fill "$mb" "$partitions"
call spread -duration 0s >/dev/null # leaves no partition empty
backup_now
discard "$work/original"
for _ in $(seq "$rounds"); do restore; done

median() { jq -s "map($2) | sort | .[length / 2 | floor] * 100 | round / 100" "$out/$1.jsonl"; } # FILE EXPRESSION
without=$(median without .cpu_s_per_gb) with=$(median with .cpu_s_per_gb)
tee "$out/report.md" <<END
Medians of $rounds rounds on one node. Cores: $(nproc).

| Measure | Moldau | Target |
| --- | --- | --- |
| Producing $cpu_mb MB to $cpu_partitions partitions, CPU seconds per GB | $without | |
| The same with a backup, until \`backup now\` returns | $with | |
| With over without | $(jq -n "$with / $without * 100 | round / 100") | at most 1.25 |
| \`moldau restore\` of $mb MB in $partitions partitions, seconds | $(median restore .command_s) | |
| From its start until every partition has acknowledged a write, seconds | $(median restore .written_s) | at most 10 |
| Until a restored record has been read too, seconds | $(median restore .first_s) | at most 10 |
| Until a restored record of every partition has been read too, seconds | $(median restore .all_s) | at most 10 |
END
