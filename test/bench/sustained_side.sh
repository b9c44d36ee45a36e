#!/usr/bin/env bash
# sustained_side.sh SIDE SCENARIO NODES PARTITIONS RECORDS VARIANT starts the brokers of one side, brings
# them to a steady state and runs the steps. sustained.sh calls it, and sets its environment.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
source "$root/test/bench/tls.sh"
side=$1 scenario=$2 nodes=$3 partitions=$4 records=$5 variant=$6
out=$OUT/$scenario/$side data=$work/data port=${PORT:-19292} moldau=$BROKER_BIN
brokers=127.0.0.1:$port client=("$BENCH_BIN") lead_in=$(((STEP_SECONDS + 3) / 4)) long=$((2 * STEP_SECONDS))
trap 'status=$?; cp "$data"/*.log "$out" || true; finish $status' EXIT

calc() { awk "BEGIN { printf \"%.${2:-1}f\", $1 }"; } # EXPRESSION [DECIMALS]
note() { echo "$*" >>"$out/notes"; }

retention=$(((RETAINED_MIB << 20) / nodes / partitions))
segment=$((retention / 2))
segment=$((segment > 1 << 30 ? 1 << 30 : segment < 1 << 20 ? 1 << 20 : segment))
background=$(calc "$BACKGROUND * $DISK_MBS") old_mb=0
[[ $variant != cold && $variant != move ]] || old_mb=$(calc "1.25 * $background * $long + 1" 0)
need_room $(((RETAINED_MIB * 2 + old_mb * 2 + DISK_MBS * 5) / 1000)) RETAINED_MIB "$RETAINED_MIB"

# With the defaults, five minutes and one, the disk would be full before retention deletes.
conf=$'log.retention.check.interval.ms=1000\nlog.segment.delete.delay.ms=1000'

# move_client_away puts a link with delay between the client and a second listener.
move_client_away() {
  local near=10.79.0.1 other=10.79.0.2 advertised holder
  ip link set lo up
  ip link add name near type veth peer name away
  if [ "$DELAY_MS" = 0 ] || tc qdisc add dev near root netem delay "${DELAY_MS}ms" limit 100000 2>/dev/null; then
    unshare --net sleep infinity &
    holder=$! advertised=$near
    started+=("$holder")
    while [ "/proc/$holder/ns/net" -ef /proc/self/ns/net ]; do sleep 0.1; done
    local inside=(nsenter "--net=/proc/$holder/ns/net")
    ip link set away netns "$holder"
    "${inside[@]}" ip addr add "$other/24" dev away
    "${inside[@]}" ip link set away up
    [ "$DELAY_MS" = 0 ] || "${inside[@]}" tc qdisc add dev away root netem delay "${DELAY_MS}ms" limit 100000
    client=("${inside[@]}" "$BENCH_BIN")
    note "Over veth."
  else
    ip link delete near
    ip tuntap add name near mode tun
    ip link set near mtu 65000 txqueuelen 20000
    "$BENCH_BIN" far -device near -delay "${DELAY_MS}ms" &
    started+=($!) advertised=$other
    note "Without netem: a process delays the packets of a TUN device, and shares the cores."
  fi
  ip addr add "$near/24" dev near
  ip link set near up
  brokers=$advertised:$((port + 1))
  conf+="
listeners=PLAINTEXT://127.0.0.1:$port,FAR://$near:$((port + 1)),CONTROLLER://127.0.0.1:$((port + 51))
advertised.listeners=PLAINTEXT://127.0.0.1:$port,FAR://$brokers
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT
socket.send.buffer.bytes=-1
socket.receive.buffer.bytes=-1"
}

start_brokers() {
  local ours=log.ack.durability=os theirs=log.initial.task.delay.ms=100
  [ "$variant" != fsync ] || ours=log.ack.durability=fsync theirs+=$'\nlog.flush.interval.messages=1'
  ours+=$'\nbalancer.enable=false' # the client does not follow a leader that moves
  [ -z "$TRACE" ] || ours+=$'\nhttp.pprof.enable=true\n'"http.listener=127.0.0.@ID@:$((port + 60))"
  export BROKER_CONF=$conf$'\n'$ours$'\n'${BROKER_CONF:-} KAFKA_CONF=$conf$'\n'$theirs$'\n'${KAFKA_CONF:-}
  # Memory stays charged where it was first touched, so the brokers must start under the cap.
  [ -z "${CAPPED:-}" ] || echo $$ >"$CAPPED/cgroup.procs"
  if [ "$nodes" = 1 ]; then
    BROKER_CONF=${BROKER_CONF//@ID@/1} "start_$side" "$data" "$port"
    broker_pids=$broker_pid
  else
    "start_${side}_cluster" "$data" "$port"
    brokers+=,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
  fi
  [ -z "${CAPPED:-}" ] || echo $$ >"$UNCAPPED/cgroup.procs"
}

call() { "${client[@]}" "$@" -brokers "$brokers" -pid "$broker_pids" -ca "${CA_FILE:-}" -timeout $((long + lead_in + 900))s; }

load() {
  call sustain -topic sustained -partitions "$partitions" -rf "$nodes" -records "$records" -dir "$work" \
    -config "retention.bytes=$retention,segment.bytes=$segment,min.insync.replicas=$((nodes / 2 + 1))" "$@"
}

write_old_topic() {
  call sustain -topic old -records 256 -rate "$MAX_MBS" -fill "$old_mb" -duration 10m -dir "$work" \
    -config 'leader.replication.throttled.replicas=*,follower.replication.throttled.replicas=*' >/dev/null
  # The fill evicts it too, but only under a cap.
  find "$data"/node?/old-0 -name '*.log' -exec dd of={} oflag=nocache conv=notrunc,fdatasync count=0 status=none \;
}

fill() { # until retention deletes
  load -rate "$MAX_MBS" -duration 10m -fill "$(calc "$partitions * $segment / 2e6")" -stagger
  load -rate "$MAX_MBS" -duration 10m -fill "$(calc "$partitions * ($retention + $segment / 2) / 1e6")"
}

# The warm-up is paced, because that takes more and smaller requests than the fill did.
warm_up() {
  local begun=$SECONDS why
  while true; do
    load -rate "$(calc "$DISK_MBS / $nodes / 2")" -duration $((lead_in + 1))s >>"$out/warmup.jsonl"
    [ "$side" = kafka ] || return 0
    if why=$("$BENCH_BIN" warm "$out/warmup.jsonl" 2>&1); then
      note "Warm-up settled."
      return
    elif [ $((SECONDS - begun)) -ge "$WARMUP_LIMIT" ]; then
      note "**Warm-up NOT settled**: ${why#bench warm: }."
      return
    fi
  done
}

step() { # NAME MB/S SECONDS [FLAGS...]
  local id tracer tracers=()
  say "$scenario, $side: step $1 ($SECONDS s)"
  if [[ $side = moldau && " $TRACE " == *" $1 "* ]]; then
    for id in $(seq "$nodes"); do
      curl -fsS --noproxy '*' -o "$out/$1.node$id.trace" "http://127.0.0.$id:$((port + 60))/debug/pprof/trace?seconds=$((lead_in + $3))" &
      tracers+=($!)
    done
  fi
  load -scenario "$scenario" -side "$side" -step "$1" -rate "$2" -lead-in "${lead_in}s" -duration "$3s" \
    -timeline "$out/$1.timeline.jsonl" "${@:4}" >>"$out/steps.jsonl"
  for tracer in "${tracers[@]}"; do wait "$tracer"; done
}

case $variant in
  tls) prepare_tls; conf+=$tls_conf ;;
  far) move_client_away ;;
esac
say "$scenario, $side: starting and filling"
sync -f "$work"
start_brokers
[ "$old_mb" = 0 ] || write_old_topic
fill >"$out/fill.jsonl"
warm_up
if [ "$old_mb" = 0 ]; then
  for share in $SHARES; do step "$share" "$(calc "$share * $DISK_MBS / $nodes")" "$STEP_SECONDS"; done
fi
step max "$MAX_MBS" "$long"
highest=$("$BENCH_BIN" curves -highest <"$out/steps.jsonl")
[ "$highest" != 0 ] || die "no step was sustained beyond what the page cache took; see $out/steps.jsonl"
echo "$highest" >"$out/highest"
if ! highest=$(cat "$out/../kafka/highest" 2>/dev/null); then
  highest=$(cat "$out/highest")
  note "Without a result of Kafka, 70 % is of Moldau's own highest rate."
fi
target=$(calc "0.7 * $highest" 3)
lead_in=$((2 * lead_in)) step target "$target" "$long" # the disk first has to catch up
case $variant in
  cold) step disturbed "$target" "$long" -cold old -cold-rate "$background" ;;
  move)
    throttle=$(calc "$background * 1e6" 0)
    call configure -config "leader.replication.throttled.rate=$throttle,follower.replication.throttled.rate=$throttle"
    step disturbed "$target" "$long" -move old
    ;;
esac
[ "$side" = kafka ] || sound "$data"/*.log
# The data is discarded, and a clean shutdown of all voters can take a minute.
disown -a
kill -9 ${broker_pids//,/ }
