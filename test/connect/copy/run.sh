#!/usr/bin/env bash
# run.sh verify|mysql|seeds [GO TEST FLAGS] starts a broker, and tests the copying of databases. It installs the database servers.
#   verify   moldau connect verify; -short uses few rows and no MariaDB
#   mysql    moldau connect verify and --repair for each type, with SOURCE=mysql or mariadb
#   seeds    generated schemas and workloads
#     SEEDS=200 FIRST=1   which seeds;  SEED=7 replays one and prints its statements
#     RESULTS=DIR         keeps each seed's outcome there, and skips the seeds that have one
#     JOBS=4              how many seeds run at once, up to 10
# SOURCE=postgres, mysql or mariadb is what is copied. MySQL needs micromamba, or its programs in MYSQL_BIN.
# PORT=21700 is the first of 30 ports. After a failure the logs and the broker's data are kept.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
cd "$(dirname "$0")"
port=${PORT:-21700} suite=${1:?name a suite}
../servers/install.sh postgres
product=${SOURCE:-postgres}
case $product in
  postgres) ;;
  mariadb) ../servers/install.sh mariadb ;;
  mysql)
    MYSQL_BIN=${MYSQL_BIN:-$(../servers/mysql-bin.sh 8.4)}
    export MYSQL_BIN ;;
  *) die "unknown source $product" ;;
esac
case $suite in
  mysql) flags=(-run '^TestMySQL') ;;
  verify)
    [[ " $* " == *" -short "* ]] || ../servers/install.sh mariadb
    flags=(-run '^TestVerify') ;;
  seeds)
    results=${RESULTS:-$work/results}
    [[ $results == /* ]] || results=$root/$results
    flags=(-run '^TestSeeds' -first "${FIRST:-1}" -seeds "${SEEDS:-200}" -results "$results" -parallel "${JOBS:-4}" -jobs "${JOBS:-4}")
    [ -z "${SEED:-}" ] || flags+=(-first "$SEED" -seeds 1 -results "$work/results" -statements) ;;
  *) die "unknown suite $suite" ;;
esac
build_moldau
BROKER_CONF=$'group.initial.rebalance.delay.ms=0\ngroup.min.session.timeout.ms=1000\noffsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\nlog.ack.durability=os' \
  start_moldau "$work" "$port"
go_test_with manual -timeout 3h -v . \
  -moldau "$moldau" -dir "$work" -port "$port" -source "$product" "${flags[@]}" "${@:2}" || { KEEP=1; exit 1; }
