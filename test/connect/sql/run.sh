#!/usr/bin/env bash
# run.sh [go test flags] installs PostgreSQL and MariaDB and tests the SQL sink and source against both.
# PG_VERSION=18 takes that version from conda-forge, and MYSQL_VERSION=9 adds MySQL from there; both need
# micromamba. PG_BIN and MYSQL_BIN name installed programs.
# With "-run '^$' -bench Inserts" it compares the sink's inserts with COPY instead.
set -euo pipefail
cd "$(dirname "$0")"
source ../../../tools/goflags.sh
../servers/install.sh postgres
../servers/install.sh mariadb
if [ -n "${PG_VERSION:-}" ]; then
  PG_BIN=$(../servers/postgres-bin.sh "$PG_VERSION")
  export PG_BIN
fi
if [ -n "${MYSQL_VERSION:-}" ]; then
  MYSQL_BIN=$(../servers/mysql-bin.sh "$MYSQL_VERSION")
  export MYSQL_BIN
fi
go_test_with manual -timeout 20m -parallel 4 . "$@"
