#!/usr/bin/env bash
# run.sh [go test flags] installs MariaDB and MySQL, and tests change capture against both.
# MySQL comes from conda-forge, which needs micromamba: version 8.4, or MYSQL_VERSION. MYSQL_BIN names installed programs.
# A last flag -run TESTS/mariadb needs no MySQL.
# -short leaves out the tests that start further servers.
# -run EqualDebeziums -record first runs Debezium, which needs a JDK and Maven, and rewrites its recordings.
set -euo pipefail
cd "$(dirname "$0")"
source ../../../tools/goflags.sh
../servers/install.sh mariadb
[[ $* == */mariadb ]] || MYSQL_BIN=${MYSQL_BIN:-$(../servers/mysql-bin.sh "${MYSQL_VERSION:-8.4}")}
export MYSQL_BIN
if [ $# = 0 ]; then
  go_test_with manual ../../../connect/mysql/internal/types
fi
go_test_with manual -timeout 30m -parallel 2 . "$@"
