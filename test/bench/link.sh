#!/usr/bin/env bash
# link.sh measures a link from one Apache Kafka broker to three Moldau nodes, with records of 1 KiB in
# batches of 64 KiB. A missed target is reported; only a failed run fails the script. It needs a JDK.
#   PARTS="cpu far promote"
#     cpu       CPU time per GB of a link, of a follower, and of MirrorMaker 2 with its default settings
#     far       throughput across a round trip of 100 ms, which delays IP packets; needs root and /dev/net/tun
#     promote   the time to promote idle partitions with three replicas
#   MB=2000           the size of the topics of cpu and far
#   FAR_SECONDS=15    the longest that one copy of far runs
#   PARTITIONS=1000   of promote
#   ROUNDS=3          of a link's and a follower's CPU time, and of promote; the report has their medians
#   BROKER_BIN=PATH   measure this binary instead of building one
# For a smoke run, set MB=100 FAR_SECONDS=3 PARTITIONS=20 ROUNDS=1. Results go to test/bench/results/link.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19292} mb=${MB:-2000} partitions=${PARTITIONS:-1000} rounds=${ROUNDS:-3} parts=${PARTS:-cpu far promote}
out=$root/test/bench/results/link bench=$root/bin/bench
source=127.0.0.1:$port target=127.0.0.1:$((port + 100)) near=10.79.0.1 far=10.79.0.2
for part in $parts; do [[ $part =~ ^(cpu|far|promote)$ ]] || die "unknown part $part; the parts are cpu, far and promote"; done
need_room $((5 + 4 * mb / 1000)) MB "$mb"
build_moldau

if [ "${1:-}" != isolated ]; then
  (cd "$root/test/bench" && go build -o "$bench" .)
  "$kafka" install >/dev/null
  if [[ $parts == *far* ]]; then
    alone=(setpriv --pdeathsig KILL unshare --net --pid --fork --kill-child --mount-proc)
    "${alone[@]}" test -c /dev/net/tun || die 'far needs root, network namespaces and /dev/net/tun; set PARTS="cpu promote"'
    BROKER_BIN=$moldau "${alone[@]}" "$0" isolated
    exit
  fi
else
  ip link set lo up
fi
rm -rf "$out" && mkdir -p "$out"

# Progress is read from the disks, which costs the brokers nothing.
stored() { find "$work/$1" -path "*/$2-[0-9]*/*.log" -printf '%s\n' | awk '{ n += $1 } END { printf "%.0f\n", n }'; } # SIDE TOPIC
ticks() { for pid in ${1//,/ }; do cat "/proc/$pid/stat"; done | awk '{ n += $14 + $15 } END { print n }'; } # PIDS
per_gb() { awk "BEGIN { print $1 / $(getconf CLK_TCK) / $2 * 1e9 }"; }                                        # TICKS BYTES
now_ms() { date +%s%3N; }
link() { "$moldau" link "$1" bench -b "$target" "${@:2}" >>"$out/commands.log"; } # VERB FLAGS...
median() { sort -g "$out/$1" | awk '{ v[NR] = $1 } END { printf "%.2f", v[int(NR / 2) + 1] }'; }
ratio() { awk "BEGIN { if ($(median "$2") > 0) printf \"%.2f\", $(median "$1") / $(median "$2") }"; }
row() { echo "| $1 | $2 | ${3:-} |" >>"$out/rows"; }

await() { # WHAT COMMAND...
  local began=$SECONDS
  until "${@:2}"; do
    [ $((SECONDS - began)) -lt 300 ] || die "after 5 minutes, still waiting for $1"
    sleep 0.1
  done
}
has() { [ "$(stored target "$1")" -ge "$2" ]; } # TOPIC BYTES

# With -records, -duration only decides how much free memory is touched first.
produce() { "$bench" produce -brokers "$source" -batch 65536 -linger 5ms -duration "${mb}ms" "$@" >/dev/null; }
fill() { [ "$(stored source "$1")" -gt 0 ] || produce -topic "$1" -partitions "$2" -records $((mb * 1000000 / 1024)); } # TOPIC PARTITIONS

start_source() { # PROPERTIES; keeps the data
  [ -z "${source_pid:-}" ] || stop_broker "$source_pid"
  KAFKA_CONF=$1 start_kafka "$work/source" "$port"
  source_pid=$broker_pid
}

# A single replica would wait for the disk, which a follower does not.
start_target() {
  produce -topic touch -records 1
  BROKER_CONF=$'log.ack.durability=os\nlog.segment.delete.delay.ms=100' start_moldau_cluster "$work/target" $((port + 100))
}

discard_target() {
  kill -9 ${broker_pids//,/ }
  wait ${broker_pids//,/ } 2>/dev/null || true
  sound "$work"/target/node?.log
  rm -rf "$work/target"
  sync -f "$work"
}

# The link's partitions are spread over all three nodes. Then node 2 copies the same batches from node 1.
cost_of_link() { # BYTES
  local before follower
  start_target
  before=$(ticks "$broker_pids")
  link create --source "$source" --topics wide --replicas 1
  await "the link's copy" has wide "$1"
  per_gb $(($(ticks "$broker_pids") - before)) "$1" >>"$out/link"
  link promote --quiet 0s
  "$bench" move -brokers "$target" -topic wide -to 1 -source "$work/target/node2" >/dev/null
  produce -topic touch -records 1
  follower=$(cut -d, -f2 <<<"$broker_pids")
  before=$(ticks "$follower")
  "$moldau" partition move wide --to 1,2 -b "$target" >>"$out/commands.log" 2>&1
  per_gb $(($(ticks "$follower") - before)) "$1" >>"$out/follower"
  discard_target
}

# The first half of the copy warms the JVM up.
cost_of_mirror_maker() { # BYTES
  local pid bytes own brokers converter=org.apache.kafka.connect.converters.ByteArrayConverter
  start_target
  printf '%s\n' "bootstrap.servers=$target" "listeners=http://127.0.0.1:$((port + 2))" plugin.discovery=service_load \
    "offset.storage.file.filename=$work/offsets" "key.converter=$converter" "value.converter=$converter" >"$work/worker.properties"
  printf '%s\n' name=mirror connector.class=org.apache.kafka.connect.mirror.MirrorSourceConnector topics=wide \
    source.cluster.alias=source "source.cluster.bootstrap.servers=$source" "target.cluster.bootstrap.servers=$target" \
    replication.factor=1 offset-syncs.topic.replication.factor=1 sync.topic.acls.enabled=false >"$work/mirror.properties"
  KAFKA_HEAP=1G "$kafka" connect-standalone "$work/worker.properties" "$work/mirror.properties" >"$out/mirror-maker.log" 2>&1 &
  pid=$!
  started+=("$pid")
  await "MirrorMaker's copy; see $out/mirror-maker.log" has source.wide $(($1 / 2))
  bytes=$(stored target source.wide) own=$(ticks "$pid") brokers=$(ticks "$broker_pids")
  await "MirrorMaker's copy; see $out/mirror-maker.log" has source.wide $(($1 * 97 / 100))
  bytes=$(($(stored target source.wide) - bytes)) own=$(($(ticks "$pid") - own)) brokers=$(($(ticks "$broker_pids") - brokers))
  per_gb "$own" "$bytes" >"$out/mirror-alone"
  per_gb $((own + brokers)) "$bytes" >"$out/mirror-both"
  stop_broker "$pid"
  discard_target
}

measure_cpu() {
  local bytes
  [ -n "${source_pid:-}" ] || start_source ''
  fill wide 12
  bytes=$(stored source wide)
  for _ in $(seq "$rounds"); do cost_of_link "$bytes"; done
  cost_of_mirror_maker "$bytes"
  row "Link, CPU seconds per GB" "$(median link)"
  row "Follower" "$(median follower)"
  row "MirrorMaker 2 alone; with the target's brokers" "$(median mirror-alone); $(median mirror-both)"
  row "Link over follower" "$(ratio link follower)" "at most 1.5"
  row "Link over MirrorMaker 2 alone; with the target's brokers" "$(ratio link mirror-alone); $(ratio link mirror-both)" "at most 0.2"
}

# The rate leaves out the first quarter of the time or of the bytes, in which the windows open.
copy_far() { # TOPIC; sets rate to MB/s
  local all began bytes=0 from_ms from_bytes limit_ms=$((${FAR_SECONDS:-15} * 1000))
  all=$(stored source "$1")
  start_target
  link create --source "$far:$((port + 1))" --topics "$1" --replicas 1
  await "the first bytes" has "$1" 1
  began=$(now_ms)
  while [ "$bytes" -lt "$all" ] && [ $(($(now_ms) - began)) -lt "$limit_ms" ]; do
    if [ "$bytes" -lt $((all / 4)) ] && [ $(($(now_ms) - began)) -lt $((limit_ms / 4)) ]; then
      from_ms=$(now_ms) from_bytes=$(stored target "$1")
    fi
    sleep 0.1
    bytes=$(stored target "$1")
  done
  rate=$(awk "BEGIN { printf \"%.1f\", ($bytes - $from_bytes) / ($(now_ms) - $from_ms) / 1000 }")
  discard_target
}

measure_far() {
  local buffers one listeners="listeners=PLAINTEXT://$source,FAR://$near:$((port + 1)),CONTROLLER://127.0.0.1:$((port + 51))
advertised.listeners=PLAINTEXT://$source,FAR://$far:$((port + 1))
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT"
  ip tuntap add name far mode tun
  ip addr add "$near/24" dev far
  ip link set far mtu 9000 txqueuelen 20000 up
  "$bench" far -device far -delay 50ms &
  started+=($!)
  for buffers in default raised; do
    if [ $buffers = raised ]; then # in this namespace alone
      sysctl -q -w net.ipv4.tcp_wmem="4096 16384 33554432" net.ipv4.tcp_rmem="4096 131072 33554432"
      listeners+=$'\nsocket.send.buffer.bytes=-1'
    fi
    start_source "$listeners"
    fill narrow 1
    fill wide 12
    copy_far narrow
    one=$rate
    copy_far wide
    row "MB/s across 100 ms with $buffers socket buffers, 1 partition; 12" "$one; $rate" "at least 100"
  done
}

promotable() { link promote --dry-run --quiet 0s 2>>"$out/commands.log"; }

measure_promote() {
  local began
  [ -n "${source_pid:-}" ] || start_source ''
  produce -topic idle -partitions "$partitions" -records 1
  "$bench" spread -brokers "$source" -topic idle -duration 0s >/dev/null # leaves no partition empty
  for _ in $(seq "$rounds"); do
    start_target
    link create --source "$source" --topics idle --replicas 3
    await "the partitions to be copied" promotable
    began=$(now_ms)
    link promote --quiet 0s
    awk "BEGIN { print ($(now_ms) - $began) / 1000 }" >>"$out/promote"
    discard_target
  done
  row "\`moldau link promote\` of $partitions idle partitions, seconds" "$(median promote)" "at most 2"
}

for part in $parts; do "measure_$part"; done
tee "$out/report.md" <<END
Topics of $mb MB, and medians of $rounds rounds. Cores: $(nproc). Raised socket buffers are
\`socket.send.buffer.bytes=-1\` on Kafka, with up to 32 MiB in \`tcp_wmem\` and \`tcp_rmem\`.

| Measure | Result | Target |
| --- | --- | --- |
$(cat "$out/rows")
END
