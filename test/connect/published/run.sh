#!/usr/bin/env bash
# run.sh [go test flags] installs PostgreSQL, MariaDB and MySQL and runs all the published configs.
# MySQL comes from conda-forge, which needs micromamba, unless MYSQL_BIN names installed programs.
set -euo pipefail
cd "$(dirname "$0")"
source ../../../tools/goflags.sh
../servers/install.sh postgres
../servers/install.sh mariadb
MYSQL_BIN=${MYSQL_BIN:-$(../servers/mysql-bin.sh 8.4)}
export MYSQL_BIN
go_test_with manual -timeout 20m -parallel 4 -run ^TestPublished ../../integration/connect "$@"
