#!/usr/bin/env bash
# run.sh [go test flags] keeps a copy of a database under pgbench while its processes are killed.
# run.sh -bench [go test flags] compares change capture with Debezium, which needs a JDK and Maven.
# run.sh -bench-mysql [go test flags] does so for MySQL 8.4, which needs micromamba too, or MYSQL_BIN.
# run.sh -snapshot [go test flags] measures the rate of changes during a snapshot.
# All install PostgreSQL and need Linux. After a failure the logs and the broker's data are kept.
#   DURATION=90s   how long processes are killed
#   PORT=21592     the first port
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
cd "$(dirname "$0")"
port=${PORT:-21592}
../servers/install.sh postgres
build_moldau
flags=(-run Copy -length "${DURATION:-90s}") durability=
if [ "${1:-}" = -bench ]; then
  shift
  need_room 4 -rows 200000
  "$kafka" install
  flags=(-run CostOnPostgres) durability=log.ack.durability=os
elif [ "${1:-}" = -bench-mysql ]; then
  shift
  need_room 4 -rows 200000
  "$kafka" install
  flags=(-run CostOnMySQL -mysql "${MYSQL_BIN:-$(../servers/mysql-bin.sh 8.4)}") durability=log.ack.durability=os
elif [ "${1:-}" = -snapshot ]; then
  shift
  need_room 8 -rows 200000
  flags=(-run RateDuringSnapshot) durability=log.ack.durability=os
fi
BROKER_CONF=$'group.initial.rebalance.delay.ms=0\noffsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\n'$durability \
  moldau_properties "$work" "$port"
go_test_with manual -timeout 30m -v . \
  -moldau "$moldau" -dir "$work" -port "$port" "${flags[@]}" "$@" || { KEEP=1; exit 1; }
