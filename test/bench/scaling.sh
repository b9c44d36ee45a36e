#!/usr/bin/env bash
# scaling.sh grows a cluster from one broker to two and to four, lets the balancer spread a topic,
# and measures its throughput at each size. Each broker is in a network namespace whose link is
# capped in both directions, so that the link is the limit and not this machine's CPU.
# It needs root, ip, tc and unshare. A missed target is reported and does not fail the script.
#   MBIT=200           the cap of each broker, in Mbit/s
#   SECONDS_PER_RUN=8  about how long a load takes at the cap
#   BROKER_BIN=PATH    measure this binary instead of building one
# Results go to test/bench/results/scaling.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

# Build first. Then restart in namespaces of our own, which end with the script.
if [ -z "${BENCH_ISOLATED:-}" ]; then
  [ -n "${BROKER_BIN:-}" ] || make -s -C "$here/../.." build
  (cd "$here" && go build -o ../../bin/bench .)
  if ! unshare --net --mount tc qdisc add dev lo root tbf rate 1mbit burst 64k latency 10ms; then
    echo "scaling.sh: cannot cap a link; this needs root, iproute2, network namespaces and the kernel's tbf queue" >&2
    exit 1
  fi
  BROKER_BIN=${BROKER_BIN:-$here/../../bin/moldau} BENCH_ISOLATED=yes exec unshare --net --mount "$0"
fi

source "$here/../harness/lib.sh"
build_moldau
bench=$root/bin/bench out=$here/results/scaling mbit=${MBIT:-200} net=10.78.0
records_per_broker=$((mbit * 125000 * ${SECONDS_PER_RUN:-8} / 1024))
rm -rf "$out" && mkdir -p "$out" /run/netns
mount -t tmpfs names /run/netns
ip link set lo up
ip link add name wire type bridge
ip addr add "$net.254/24" dev wire
ip link set wire up
output=$("$moldau" secret new --out "$work/cluster.secret" 2>&1) || die "$output"

connect() { # ID
  local cap=(root tbf rate "${mbit}mbit" burst 256k latency 50ms)
  ip netns add "n$1"
  ip link add "v$1" type veth peer name eth0 netns "n$1"
  ip link set "v$1" master wire up
  printf 'link set lo up\naddr add %s/24 dev eth0\nlink set eth0 up\n' "$net.$1" | ip -n "n$1" -batch -
  tc qdisc add dev "v$1" "${cap[@]}"
  tc -n "n$1" qdisc add dev eth0 "${cap[@]}"
}

add_broker() { # ID; node 1 is also the controller
  local roles=broker listeners=PLAINTEXT://$net.$1:9092
  [ "$1" != 1 ] || roles+=,controller listeners+=,CONTROLLER://$net.1:9093
  cat >"$work/node$1.properties" <<X
node.id=$1
process.roles=$roles
listeners=$listeners
controller.quorum.voters=1@$net.1:9093
controller.listener.names=CONTROLLER
cluster.secret.file=$work/cluster.secret
log.dirs=$work/node$1
X
  [ "$1" != 1 ] || echo controller.listener.enable=true >>"$work/node1.properties"
  connect "$1"
  nsenter --net="/run/netns/n$1" "$moldau" server --config "$work/node$1.properties" >"$work/node$1.log" 2>&1 &
  started=("$!" "${started[@]}") # the controller stops last
}

await_balance() { # BROKERS
  for _ in $(seq 300); do
    if [[ $("$moldau" cluster health -b "$net.1:9092" 2>/dev/null) == *"brokers up: $1,"* ]]; then
      # The balancer starts by itself. The command only makes sure that it has, and waits.
      output=$("$moldau" cluster balance -b "$net.1:9092" 2>&1) || die "$output"
      return
    fi
    sleep 0.1
  done
  tail -n 5 "$work"/node?.log >&2
  die "$1 brokers are not up after 30 s"
}

call() { "$bench" "$@" -brokers "$net.1:9092" -topic scaling -partitions 24; }

for brokers in 1 2 4; do
  for id in $(seq $((${#started[@]} + 1)) "$brokers"); do add_broker "$id"; done
  await_balance "$brokers"
  records=$((brokers * records_per_broker))
  call produce -records "$records" -duration 1s >"$out/produce-$brokers.jsonl"
  call consume >"$out/consume-$brokers.jsonl" # everything, including what the balancer moved
done
sound "$work"/node?.log
{
  echo "Each broker is capped at $mbit Mbit/s in each direction. Cores: $(nproc)."
  echo
  "$bench" linear "$out"
} | tee "$out/report.md"
