#!/usr/bin/env bash
# tiered.sh writes a tiered topic on three nodes, with committed and aborted transactions, and kills
# brokers and the S3 server with SIGKILL. Consumers read the topic from its start again and again, and
# must get what was committed, once and in order. It needs micromamba, kcat, Java and Maven.
#   DURATION=10m                how long the kills go on
#   SEED=1                      what is killed, and when
#   CLIENTS="java librdkafka"   the consumers beside franz-go
#   PORT=19392                  the first port
# After a failure the data, the bucket and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
source "$root/test/harness/s3.sh"
port=${PORT:-19392}
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)
prepare_s3 $((port + 10))

readers=(-with "franz-go=$work/run -tiered-reader {brokers} {topic}")
for client in ${CLIENTS-java librdkafka}; do
  case $client in
    java)
      "$kafka" install >/dev/null
      command="$kafka kafka-console-consumer --bootstrap-server {brokers} --topic {topic} --from-beginning --isolation-level read_committed
        --formatter-property print.partition=true --formatter-property print.offset=true"
      ;;
    librdkafka)
      needs kcat
      command='kcat -C -E -u -q -b {brokers} -t {topic} -o beginning -X isolation.level=read_committed -X check.crcs=true -f Partition:%p\tOffset:%o\t%s\n'
      ;;
    *) die "unknown client $client; the clients are java and librdkafka" ;;
  esac
  readers+=(-with "$client=$command")
done

# The endpoint is the proxy of tiered_s3.go. The cache is small, so that reads keep reaching the server.
BROKER_CONF="offsets.topic.num.partitions=4
transaction.state.log.num.partitions=4
group.initial.rebalance.delay.ms=0
remote.log.storage.system.enable=true
remote.storage.url=s3://fault/tiered
remote.storage.endpoint=http://127.0.0.1:$((port + 9))
remote.storage.region=$AWS_REGION
remote.storage.access.key.id=$AWS_ACCESS_KEY_ID
remote.storage.secret.access.key=$AWS_SECRET_ACCESS_KEY
remote.log.manager.task.interval.ms=1000
remote.log.delete.grace.ms=10000
remote.log.cache.bytes=16777216
log.retention.check.interval.ms=1000
log.initial.task.delay.ms=1000
log.segment.delete.delay.ms=1000
${BROKER_CONF:-}" cluster_properties "$work" "$port"
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "$port" -seed "${SEED:-1}" -tiered "${DURATION:-10m}" "${readers[@]}" -- "${s3_command[@]}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
