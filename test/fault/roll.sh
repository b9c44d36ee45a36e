#!/usr/bin/env bash
# roll.sh restarts five nodes with moldau cluster roll, and then empties a disk with moldau disk drain. The
# applications of rolling.sh run meanwhile, and must see no error and lose nothing. About 2 min.
#   CLIENTS="java librdkafka"   the applications beside that of franz-go
#   PORT=19392                  the first port
# After a failure the histories, the data and the logs are kept, and their directory is printed.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
source "$root/test/fault/rolling/clients.sh"
port=${PORT:-19392}
build_moldau
(cd "$root" && go build -o "$work/run" ./test/fault)

applications=()
for client in ${CLIENTS-java librdkafka}; do
  "client_$client"
  applications+=(-with "$client=$command")
done

"$moldau" secret new --out "$work/cluster.secret" >/dev/null 2>&1
for id in 1 2 3 4 5; do
  roles=broker listeners=PLAINTEXT://127.0.0.1:$((port + id - 1))
  if [ "$id" -le 3 ]; then
    roles+=,controller listeners+=,CONTROLLER://127.0.0.1:$((port + 50 + id))
  fi
  cat >"$work/node$id.properties" <<END
node.id=$id
process.roles=$roles
listeners=$listeners
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:$((port + 51)),2@127.0.0.1:$((port + 52)),3@127.0.0.1:$((port + 53))
cluster.secret.file=$work/cluster.secret
log.dirs=$work/node$id/disk1,$work/node$id/disk2
${BROKER_CONF:-}
END
done
status=0
"$work/run" -moldau "$moldau" -dir "$work" -port "$port" -roll "${applications[@]}" || status=$?
[ "$status" = 0 ] || KEEP=1
exit "$status"
