#!/usr/bin/env bash
# small_disk.sh gives one node a small file system and a directory as its bucket, and leaves all other
# settings at their defaults. It writes ten times the size of the file system to a tiered topic, kills
# the node, and reads everything back. It needs root.
#   DISK=200m    the size of the file system, which is in memory
#   PORT=19392   the first port
# After a failure the bucket and the log are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19392}
unshare --mount true || die "a file system of its own needs root and mount namespaces"
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)
mkdir "$work/node1" "$work/bucket"
KAFKA_CONF="remote.log.storage.system.enable=true
remote.storage.url=file://$work/bucket
${BROKER_CONF:-}" "$kafka" properties "$work" "$port" 1 1 >"$work/node1.properties"

# The mount ends with its namespace, however the run ends.
status=0
unshare --mount sh -c 'mount -t tmpfs -o "size=$1" disk "$2" && shift 2 && exec "$@"' sh "${DISK:-200m}" "$work/node1" \
  "$work/run" -moldau "$moldau" -dir "$work" -port "$port" -small-disk || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
