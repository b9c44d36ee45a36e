#!/usr/bin/env bash
# matrix.sh BENCH BROKERS PIDS [REPS] runs the standard loads (loads.sh) against a running broker
# and prints JSON lines; `bench summary` turns them into a table. LOADS="fetch e2e" selects loads.
# Set log.segment.delete.delay.ms=1000 on the brokers, or a later load pays for deleting the files
# of an earlier one. Loads with consumer groups are left out if the broker has no groups, those
# with transactions if it has none, and offset-commit, which needs a single broker, if RF is not 1.
set -euo pipefail
source "$(dirname "$0")/loads.sh"
bench=$1 brokers=$2 pids=$3 reps=${4:-3}

for rep in $(seq "$reps"); do
  for load in ${LOADS:-$all_loads}; do
    case $load in
      offset-commit | fanout*) "$bench" serves -brokers "$brokers" -key 11 2>/dev/null || continue ;;&
      txn* | fetch-committed) "$bench" serves -brokers "$brokers" -key 26 2>/dev/null || continue ;;
      offset-commit) [ "${RF:-1}" = 1 ] || continue ;;
    esac
    topic=bench-$$-$rep-$load
    if [ "$load" = e2e ]; then "$bench" settle -dir "${DISK:-/tmp}"; fi
    run_load "$load"
    sleep 4 # the broker deletes the files in the background
  done
done
