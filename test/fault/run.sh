#!/usr/bin/env bash
# run.sh has three nodes lose each other, their disks and their lives under load, and judges what clients were promised and what the
# replicas hold. One after the other about 10 min.
#   SEED=1             which nodes fail and when
#   SECONDS=300        how long faults happen, all scenarios together
#   SCENARIOS="a,b"    some scenarios, by their names
#   SCHEDULES=100      instead of the scenarios so many random schedules of a minute, from SEED on. RESULTS (test/fault/results) keeps a line for
#                      each in schedules.tsv; what has a line for the last commit to the code is not run again, so an interrupted run goes
#                      on. What is left of one that fails is kept there
#   LIMIT=9m           when to end at the latest, 30 min or 5 h where it is not set; status 3 where schedules are left then
#   LINKS=no           on loopback, without the faults of links and full disks
# PORT: 19392 and up. Where a scenario fails, the history, the data and the logs stay, and their place is printed.
# The network is made of namespaces that end with the program, and the program with this script.
seconds=$(printenv SECONDS || echo 300) # which bash would count up
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19392} results=${RESULTS:-$root/test/fault/results} schedules=${SCHEDULES:-0}
limit=${LIMIT:-$([ "$schedules" = 0 ] && echo 30m || echo 5h)}
build_moldau
(cd "$root" && go test -tags fault ./internal/storage/vfs >&2 && go build -tags fault -o "$work/faulty" ./cmd/moldau && go build -o "$work/run" ./test/fault)
code=(cmd internal go.mod go.sum test/fault test/harness/history test/harness/load test/harness/nodes test/harness/pipeline)
commit=$(git -C "$root" log -1 --format=%h --abbrev=10 -- "${code[@]}")
git -C "$root" diff --quiet HEAD -- "${code[@]}" || commit+="+$(git -C "$root" diff HEAD -- "${code[@]}" | sha256sum | cut -c1-7)"
# A disk counts as hung after 3 s, so that the faults of a schedule last long enough for it.
conf=$'log.dir.stall.timeout.ms=3000\noffsets.topic.num.partitions=4\ngroup.initial.rebalance.delay.ms=0'"${BROKER_CONF:+$'\n'$BROKER_CONF}"
for id in 1 2 3; do
  KAFKA_CONF=$conf "$kafka" properties "$work" "$port" 3 "$id" >"$work/node$id.properties"
done

alone=(setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc)
networked() { # whether this machine permits a network of our own
  [ "${LINKS:-}" != no ] && [ "$(id -u)" = 0 ] && command -v nsenter setpriv unshare >/dev/null || return
  needs ip nft
  "${alone[@]}" sh -c 'ip link add name wire type bridge && [ -c /dev/net/tun ] && nft list tables' >/dev/null 2>&1
}
run=("$work/run") where=()
if networked; then
  run=("${alone[@]}" "$work/run") where=(-isolated)
elif [ "${LINKS:-}" != no ]; then
  die "faults of links and full disks need root, ip, nsenter, nft and namespaces of the network; LINKS=no leaves them out"
else
  commit+=-no-links
fi
mkdir -p "$results"
status=0
"${run[@]}" "${where[@]}" -moldau "$moldau" -faulty "$work/faulty" -dir "$work" -port "$port" -commit "$commit" -limit "$limit" -seed "${SEED:-1}" \
  -seconds "$seconds" -scenarios "${SCENARIOS:-}" -schedules "$schedules" -results "$results/schedules.tsv" || status=$?
[ "$status" = 0 ] || [ "$schedules" != 0 ] || KEEP=1
exit "$status"
