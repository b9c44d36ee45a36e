#!/usr/bin/env bash
# sites.sh runs three sites in network namespaces, 30 ms apart each way, with the settings of
# docs/operate/scaling.md. It checks that consumers with a client.rack read from their own site, and that
# writes go on while each site is lost. It needs root, ip, nft, kcat, Java and Maven.
#   CLIENTS="java librdkafka"   the consumers beside franz-go
#   PORT=19392                  the first port
# After a failure the history, the data and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19392}
alone=(setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc)
needs root ip nft
"${alone[@]}" sh -c 'ip link add name wire type bridge && [ -c /dev/net/tun ] && nft list tables' ||
  die "sites need root, ip, nft, /dev/net/tun and network namespaces"
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)

# Each consumer's fetches wait for 5 s, so a record that arrives sooner has ended that wait.
consumers=(-with "franz-go=$work/run -rack-consumer {brokers} {topic} {rack}")
for client in ${CLIENTS-java librdkafka}; do
  case $client in
    java)
      "$kafka" install >/dev/null
      # Its group rebalances when a rack loses or regains a replica (KIP-881), so it has to commit.
      command="$kafka kafka-console-consumer --bootstrap-server {brokers} --topic {topic} --from-beginning
        --command-property client.rack={rack} --command-property fetch.max.wait.ms=5000 --command-property enable.auto.commit=true
        --formatter-property print.partition=true --formatter-property print.offset=true --formatter-property print.value=false"
      ;;
    librdkafka)
      needs kcat
      command='kcat -C -E -u -q -b {brokers} -t {topic} -o beginning -X client.rack={rack} -X fetch.wait.max.ms=5000 -f Partition:%p\tOffset:%o\n'
      ;;
    *) die "unknown client $client; the clients are java and librdkafka" ;;
  esac
  consumers+=(-with "$client=$command")
done

# kafka.sh adds three replicas for the internal topics. The last setting is for the load alone, whose
# group members leave after 3 s.
for id in 1 2 3; do
  KAFKA_CONF="broker.rack=site-$id
default.replication.factor=3
min.insync.replicas=2
preferred.leader.racks=site-1
replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
group.initial.rebalance.delay.ms=0
${BROKER_CONF:-}" "$kafka" properties "$work" "$port" 3 "$id" >"$work/node$id.properties"
done
status=0
"${alone[@]}" "$work/run" -isolated -moldau "$moldau" -dir "$work" -port "$port" -sites "${consumers[@]}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
