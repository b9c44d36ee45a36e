#!/usr/bin/env bash
# slips.sh plays an operator's slips (test/harness/slips) on real processes: old copies, wiped and unmounted
# directories, a replica that stays away, a recovered quorum. No last copy of an acknowledged record
# may be deleted, and all in-sync replicas must serve the same.
#   SEED=1 N=8             which seeds; each takes about half a minute
#   SLIPS="wipe unmount"   only these slips
#   PORT=19392             the first port
# After a failure the data and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "${PORT:-19392}" -seed "${SEED:-1}" -slips "${N:-8}" -scenarios "${SLIPS:-}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
