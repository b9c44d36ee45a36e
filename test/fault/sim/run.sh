#!/usr/bin/env bash
# run.sh lets the worlds of sim/cluster and sim/replication pass: members of the metadata quorum, then brokers that replicate partitions, with everything
# that can go wrong between and below them, judged after every event. 200 seeds take about 40 s and 15 s on two cores.
# WORLDS=whole is clusters of whole brokers with real clients, in virtual time, judged at the end (sim/whole/README.md).
# WORLDS=slips is the same brokers under an operator who makes mistakes; SLIPS="wipe unmount" selects some.
# WORLDS=tiered is the same brokers with tiered topics and a faulty bucket.
# WORLDS=backup is the same brokers with a backup in a faulty bucket, destroyed and restored.
# WORLDS=links is two clusters of the same brokers, which follow each other through a link in turns.
#   SEED=1 N=200    which seeds; SEED alone: that one. N is 500 for slips, tiered, backup or links alone
#   STEPS=5000      how many steps with faults a world of replication has before it heals; a step is one event: something arrives, is due or goes wrong
#   HOURS=50        of virtual time, in place of N, of whole: a seed takes MINUTES=10 of it, and some seconds of a core
#   JOBS=2          how many processes at a time
#   WORLDS="cluster replication"   which
#   RESULTS=DIR     one line for each slice of 25 seeds (5 of whole); what has a line there, of the same STEPS or MINUTES and the same last commit to the
#                   code, is not run again, so an interrupted run goes on. Without it, or with code that is not committed, nothing is kept.
# A seed that fails is printed with its last events: SEED=... shows it. It fails again, but one of whole, slips, tiered, backup or links may have to be run some times.
# Status 1 where there is one.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
source "$root/tools/goflags.sh"
first=${SEED:-1} jobs=${JOBS:-2} worlds=${WORLDS:-cluster replication}
export MINUTES=${MINUTES:-10}
case $worlds in slips | tiered | backup | links) n=500 ;; *) n=200 ;; esac
[ -z "${HOURS:-}" ] || n=$((HOURS * 60 / MINUTES))
[ -z "${SEED:-}" ] || n=1
n=${N:-$n}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export STEPS=${STEPS:-5000}
code=("$root/go.mod" "$root/internal" "$root/sim" "$root/test/harness/history" "$root/test/harness/pipeline" "$root/test/harness/slips")
commit=$(git -C "$root" log -1 --format=%h --abbrev=10 -- "${code[@]}")
[ -z "$(git -C "$root" status --porcelain -- "${code[@]}")" ] || RESULTS=""
results=${RESULTS:-$scratch/results}
mkdir -p "$results"

# Adds up "3 apples, 4 pears" of all lines, behind whatever ends with ": " or "nodes, ".
cat >"$scratch/sum.awk" <<'AWK'
{ sub(/.*(: |nodes, )/, ""); for (i = split($0, parts, ", "); i > 0; i--) { name = parts[i]; sub(/^[0-9]+ /, "", name); sum[name] += parts[i] + 0; at[name] = i; last = i > last ? i : last } }
END { for (i = 1; i <= last; i++) for (name in at) if (at[name] == i) printf("%s%d %s", (i > 1 ? ", " : ""), sum[name], name); print "" }
AWK

slice() { # WORLD FIRST COUNT
  local file=$results/$1.$2.$3.$length.$commit
  [ -s "$file" ] && return
  if FIRST=$2 SEEDS=$3 "$scratch/$1.test" -test.run "^$test\$" -test.v -test.timeout "$limit" >"$file.out" 2>&1; then
    echo "ok $commit seeds $2 to $(($2 + $3 - 1)): $(grep ' nodes, ' "$file.out" | awk -f "$scratch/sum.awk")" >"$file"
  elif [ $? -ge 126 ]; then # killed, or its binary has gone with a run that was: nothing has been judged
    rm -f "$file.out"
    return 255 # xargs begins no other slice
  else
    cat "$file.out"
    echo "FAILED $commit $1, seeds $2 to $(($2 + $3 - 1)): $(grep -oE 'seed [0-9]+: .*' "$file.out" | grep -v ' nodes, ' | head -1 | cut -c1-300)" >"$file"
  fi
  rm "$file.out"
}
export -f slice
export results scratch commit

end=$((first + n))
status=0
for world in $worlds; do
  size=25 limit=60m length=$STEPS package=$world test=TestSeeds
  [ "$world" = whole ] && size=5 limit=20m length=${MINUTES}m
  [ "$world" = slips ] && limit=20m length=$(tr ' ' + <<<"${SLIPS:-all}") package=whole test=TestSlips
  [ "$world" = tiered ] && limit=20m length=all package=whole test=TestTiered
  [ "$world" = backup ] && limit=20m length=all package=whole test=TestBackup
  [ "$world" = links ] && limit=20m length=all package=whole test=TestLinks
  export limit length test
  (cd "$root" && go_test -c -o "$scratch/$world.test" "./sim/$package")
  for ((at = first; at < end; at += size)); do
    echo "$world $at $((end - at < size ? end - at : size))"
  done >"$scratch/slices"
  xargs -P "$jobs" -L1 bash -c 'slice $0 $1 $2' <"$scratch/slices"
  lines=$(while read -r _ at count; do cat "$results/$world.$at.$count.$length.$commit"; done <"$scratch/slices")
  grep '^FAILED' <<<"$lines" && status=1
  for seed in $(sed -n 's/^FAILED [^:]*: seed \([0-9]*\):.*/\1/p' <<<"$lines"); do
    echo "repeat: make sim WORLDS=$world SEED=$seed STEPS=$STEPS MINUTES=$MINUTES${SLIPS:+ SLIPS='$SLIPS'}"
  done
  echo "sim/$world: $n seeds: $(grep '^ok' <<<"$lines" | awk -f "$scratch/sum.awk"); $(grep -c '^FAILED' <<<"$lines") slices failed"
done
exit "$status"
