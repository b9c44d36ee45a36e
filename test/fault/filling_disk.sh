#!/usr/bin/env bash
# filling_disk.sh fills one of three small file systems, with records and then with a foreign file:
# first of one broker, then of three brokers with one each. No write may be rejected, and all records
# are read back after a kill. The balancer has its default settings. It needs root.
#   DISK=256m    the size of each file system, which is in memory
#   PORT=19392   the first port
# After a failure the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19392}
unshare --mount true || die "file systems of its own need root and mount namespaces"
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)

fill() { # BROKERS FILLER
  local dir=$work/$1-$2 id
  mkdir -p "$dir"/node{1,2,3}
  for id in $(seq "$1"); do
    KAFKA_CONF=${BROKER_CONF:-} "$kafka" properties "$dir" "$port" "$1" "$id" >"$dir/node$id.properties"
  done
  [ "$1" = 3 ] || sed -i "s|^log.dirs=.*|&,$dir/node2,$dir/node3|" "$dir/node1.properties"
  # The mounts end with their namespace, however the run ends.
  unshare --mount sh -ec 'for n in 1 2 3; do mount -t tmpfs -o "size=$1" disk "$2/node$n"; done; shift 2; exec "$@"' sh "${DISK:-256m}" "$dir" \
    "$work/run" -moldau "$moldau" -dir "$dir" -port "$port" -filling-disk "$1" "$2"
}

for brokers in 1 3; do
  for filler in records file; do
    fill "$brokers" "$filler" || { KEEP=1; exit 1; }
  done
done
