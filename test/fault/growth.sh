#!/usr/bin/env bash
# growth.sh grows a single node to three nodes and to five, and shrinks the cluster to three, voters
# included. A source, targets and the controller are killed with SIGKILL while replicas move. The load
# is the pipeline of transactions.sh and the applications of rolling.sh, each with and without
# transactions, which must see no error.
#   SEED=1                      when processors are killed, and how long nodes stay down
#   CLIENTS="java librdkafka"   the applications beside that of franz-go
#   PORT=19392                  the first port
# franz-go gives up a coordinator lookup if it picks the same dead broker twice in a row. That can fail a
# run with "unable to dial", mostly while the killed node has the coordinator's only replica.
# After a failure the histories, the data and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
source "$root/test/fault/rolling/clients.sh"
port=${PORT:-19392}
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)

applications=(-with "franz-go-transactional=env TRANSACTIONAL=true $work/run -application")
for client in ${CLIENTS-java librdkafka}; do
  "client_$client"
  applications+=(-with "$client-idempotent=env IDEMPOTENT=true $command" -with "$client-transactional=env TRANSACTIONAL=true $command")
done

# The throttle and the limit on moves make the moves last until the kills come.
"$moldau" secret new --out "$work/cluster.secret" >/dev/null 2>&1
for id in 1 2 3 4 5; do
  cat >"$work/node$id.properties" <<END
node.id=$id
listeners=PLAINTEXT://127.0.0.1:$((port + id - 1)),CONTROLLER://127.0.0.1:$((port + 50 + id))
controller.listener.names=CONTROLLER
cluster.secret.file=$work/cluster.secret
log.dirs=$work/node$id
offsets.topic.num.partitions=8
transaction.state.log.num.partitions=8
balancer.max.moves.per.broker=2
balancer.throttle.bytes.per.second=2000000
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
${BROKER_CONF:-}
END
done
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "$port" -seed "${SEED:-1}" -growth "${applications[@]}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
