#!/usr/bin/env bash
# run.sh backs up three secured nodes under load, destroys them, and restores and checks many points.
#   POINTS=20      how many points are restored, the newest among them
#   PORT=19692     the first of 60 ports
# After a failure the data, the buckets and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault/backup)
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "${PORT:-19692}" -points "${POINTS:-20}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
