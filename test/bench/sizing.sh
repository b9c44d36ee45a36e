#!/usr/bin/env bash
# sizing.sh checks the model of docs/operate/sizing.md on three nodes: bytes stored, bytes on the network, memory
# and open files. It reports a miss if the bytes are off by more than a tenth, or the others exceed the model. About a minute.
# Needs: Linux, ip, and 700 MB in TMPDIR=/dev/shm. It runs in a network namespace, so that it counts only its own
# traffic; that takes root or user namespaces. BROKER_BIN measures that binary. PORT: 19840.
set -euo pipefail
export TMPDIR=${TMPDIR:-/dev/shm}
source "$(dirname "$0")/../harness/lib.sh"
build_moldau
if [ "${1:-}" != inside ]; then
  BROKER_BIN=$moldau unshare --map-root-user --net "$0" inside
  exit
fi
ip link set lo up
port=${PORT:-19840} replicas=3

run() { "$moldau" "$@" -b "127.0.0.1:$port" >"$work/out" 2>&1 || die "moldau $*: $(cat "$work/out")"; }
sent() { awk '$1 == "lo:" { print $2 }' /proc/net/dev; }
stored() { du -csB1 "$work"/cluster/node?/load-* | awk 'END { print $1 }'; }
peak_memory() { awk '/^VmHWM/ { print $2 * 1024 }' "/proc/$1/status"; }
open_files() { find "/proc/$1/fd" -mindepth 1 | wc -l; }
most() { for pid in ${broker_pids//,/ }; do "$1" "$pid"; done | sort -n | tail -1; } # FUNCTION

row() { # WHAT UNIT MODEL MEASURED LEAST MOST; the bounds are in percent of the model
  local verdict=ok
  if (($4 * 100 < $3 * $5 || $4 * 100 > $3 * $6)); then verdict=MISSED; fi
  echo "| $load | $1 | $((($3 + $2 / 2) / $2)) | $((($4 + $2 / 2) / $2)) | $verdict |"
}

check() { # RECORDS BYTES PARTITIONS
  local partitions=$3 written=$(($1 * ($2 + 10))) mb=1000000 before pid
  load="$1 records of $2 bytes, $3 partitions"
  start_moldau_cluster "$work/cluster" "$port"
  run topic create load -p "$partitions" -r "$replicas"
  before=$(sent)
  run perf produce load -n "$1" -s "$2" --compression none
  row "Network to write, MB" $mb $((replicas * written)) $(($(sent) - before)) 90 110
  row "Open files of a node" 1 $((1000 + 3 * partitions)) "$(most open_files)" 0 100
  before=$(sent)
  run perf consume load
  row "Network to read, MB" $mb "$written" $(($(sent) - before)) 90 110
  row "Peak memory of a node, MB" $mb $((150 * mb + 12000 * partitions)) "$(most peak_memory)" 0 100
  for pid in ${broker_pids//,/ }; do stop_broker "$pid"; done
  row "Stored, MB" $mb $((replicas * (written + 20000 * partitions))) "$(stored)" 90 110
  rm -r "$work/cluster"
}

echo "| Load | Figure | Model | Measured | |"
echo "| --- | --- | --- | --- | --- |"
check 100000 1000 12
check 1000000 100 1000
