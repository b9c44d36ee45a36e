#!/usr/bin/env bash
# sustained.sh measures latency against throughput in a steady state, beside Apache Kafka. README.md
# describes the method. A missed target is reported; only a side that cannot be measured fails the script.
#   SCENARIOS="p100 cold"   only these of the table below
#   SIDES="kafka moldau"    with none, only the report is written
#   STEP_SECONDS=12         measured time of a step; the steps that the targets refer to take twice that
#   SHARES="0.25 0.5 0.75 0.9"  the offered rates, as shares of the disk's; may be empty
#   BACKGROUND=0.15         the share of the cold reader and of the move
#   DISK_MBS=500            take this as the disk's rate instead of running dd
#   MEMORY_MIB=6144         the cap of a side's brokers together, by default 5 GiB and 1 GiB for each; 0 is none
#   RETAINED_MIB=6144       what retention keeps on all brokers together; by default the cap. With less than
#                           some requests for each partition, it overtakes the consumers
#   MAX_MBS=20              for a trial: the rate of whatever would saturate
#   DELAY_MS=1              of each direction, in the scenario far
#   WARMUP_LIMIT=40         seconds after which Kafka's warm-up gives up; the report says so
#   TRACE="target max"      take Go execution traces of Moldau in these steps, which slows it; needs curl
#   AGAIN=1                 also measure what has a result for the same settings and binary
#   OUT=DIR                 instead of test/bench/results/sustained
#   BROKER_BIN, BENCH_BIN   use these binaries instead of building them. PORT: 19292 and the 60 after it
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/../harness/lib.sh"
source "$here/cgroup.sh"

# name       nodes  partitions  records of a batch  variant
table='
p1           1      1           960                 plain
p100         1      100         64                  plain
p1000        1      1000        16                  plain
fsync        1      100         64                  fsync
three        3      100         64                  plain
three-fsync  3      3           960                 fsync
tls          1      100         64                  tls
far          1      100         64                  far
cold         1      100         64                  cold
move         3      3           960                 move'
names=$(awk 'NF { printf "%s ", $1 }' <<<"$table")
scenarios=${SCENARIOS:-$names} sides=${SIDES-kafka moldau}
for name in $scenarios; do [[ " $names" == *" $name "* ]] || die "unknown scenario $name; there are: $names"; done
for side in $sides; do [[ $side =~ ^(kafka|moldau)$ ]] || die "unknown side $side; there are kafka and moldau"; done

export STEP_SECONDS=${STEP_SECONDS:-12} SHARES=${SHARES-0.25 0.5 0.75 0.9} BACKGROUND=${BACKGROUND:-0.15}
export MAX_MBS=${MAX_MBS:-0} DELAY_MS=${DELAY_MS:-1} WARMUP_LIMIT=${WARMUP_LIMIT:-40} TRACE=${TRACE:-}
export OUT=${OUT:-$here/results/sustained} BENCH_BIN DISK_MBS
[[ $STEP_SECONDS =~ ^[1-9][0-9]*$ ]] || die "STEP_SECONDS is $STEP_SECONDS; it must be a whole number above 0"
mkdir -p "$OUT"
build_moldau
export BROKER_BIN=$moldau
if [ -z "${BENCH_BIN:-}" ]; then
  BENCH_BIN=$root/bin/bench
  (cd "$here" && go build -o "$BENCH_BIN" .)
fi
[[ $sides != *kafka* ]] || "$kafka" install >/dev/null
trap 'status=$?; remove_cap; finish $status' EXIT

disk_rate() { # the median of three writes of 4 GB
  local begun
  for _ in 1 2 3; do
    sync -f "$work"
    begun=$(date +%s%3N)
    dd if=/dev/zero of="$work/dd" bs=1M count=3815 conv=fsync status=none || exit
    echo $((4000 * 1000 / ($(date +%s%3N) - begun)))
    rm "$work/dd"
  done | sort -n | sed -n 2p
}

settings() { # SCENARIO SIDE; prints what a result depends on
  local name
  for name in STEP_SECONDS SHARES BACKGROUND DISK_MBS MEMORY_MIB RETAINED_MIB MAX_MBS DELAY_MS; do
    printf %s "${!name:+$name=${!name}, }"
  done
  if [ "$2" = kafka ]; then
    echo "WARMUP_LIMIT=$WARMUP_LIMIT" ${KAFKA_HEAP:-} ${KAFKA_CONF:-}
  else
    echo "binary $(sha256sum <"$moldau" | cut -c1-10)${TRACE:+, TRACE=$TRACE}" ${BROKER_CONF:-}
    if [ -s "$OUT/$1/kafka/highest" ]; then echo "against Kafka's $(cat "$OUT/$1/kafka/highest") MB/s"; fi
  fi
}

measure() { # SIDE, and a row of the table
  local side=$1 name=$2 nodes=$3 variant=$6 dir=$OUT/$2/$1 begun=$SECONDS isolate=() wanted
  local default=$((5120 + 1024 * nodes))
  local memory=${MEMORY_MIB:-$default}
  wanted=$(settings "$name" "$side")
  if [[ -z ${AGAIN:-} && -s $dir/done && $(cat "$dir/done") == "$wanted" ]]; then
    say "$name, $side: keeping the earlier result; AGAIN=1 measures again"
    return
  fi
  rm -rf "$dir" && mkdir -p "$dir"
  date -u '+%F %R UTC.' >"$dir/notes"
  if [ "$memory" != 0 ] && create_cap "$memory"; then
    echo "Memory capped at $memory MiB." >>"$dir/notes"
  else
    remove_cap
    echo "**Memory NOT capped**: MEMORY_MIB is 0, or the cgroup was refused." | tee -a "$dir/notes" >&2
  fi
  if [ "$variant" = far ]; then
    isolate=(unshare --net)
    [ "$(id -u)" = 0 ] || isolate+=(--map-root-user)
  fi
  if RETAINED_MIB=${RETAINED_MIB:-$((memory ? memory : default))} "${isolate[@]}" "$here/sustained_side.sh" "$@"; then
    echo "$wanted" >"$dir/done"
  else
    echo "**FAILED**, and left out." >>"$dir/notes"
    failed+=" $name/$side"
  fi
  echo "Took $((SECONDS - begun)) s." >>"$dir/notes"
  remove_cap
}

report() {
  local name dir
  : >"$OUT/steps.jsonl"
  : >"$work/notes"
  for name in $names; do
    for dir in "$name/kafka" "$name/moldau"; do
      [ ! -s "$OUT/$dir/done" ] || cat "$OUT/$dir/steps.jsonl" >>"$OUT/steps.jsonl"
      [ ! -d "$OUT/$dir" ] || echo "- $dir: $(cat "$OUT/$dir"/{notes,done} 2>/dev/null | paste -sd ' ')" >>"$work/notes"
    done
  done
  "$BENCH_BIN" curves -disk "$DISK_MBS" -svg "$OUT/sustained.svg" <"$OUT/steps.jsonl"
  printf '\n## Conditions\n\nCores: %s.\n\n' "$(nproc)"
  cat "$work/notes"
}

DISK_MBS=${DISK_MBS:-$(cat "$OUT/disk" 2>/dev/null || disk_rate)}
[[ $DISK_MBS =~ ^[1-9][0-9]*$ ]] || die "DISK_MBS is $DISK_MBS; it must be a whole number above 0"
echo "$DISK_MBS" >"$OUT/disk"
failed=
for name in $scenarios; do
  read -ra row < <(grep "^$name " <<<"$table")
  for side in kafka moldau; do # Kafka's result sets a rate for Moldau
    if [[ $sides == *$side* ]]; then measure "$side" "${row[@]}"; fi
  done
done
report >"$OUT/report.md"
cat "$OUT/report.md"
[ -z "$failed" ] || die "failed:$failed; the brokers' logs are in $OUT"
