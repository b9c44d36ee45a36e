#!/usr/bin/env bash
# run.sh [-short | -record] [go test flags] installs PostgreSQL and tests change capture against it.
# -record first runs Debezium, which needs a JDK and Maven, and rewrites testdata/debezium.jsonl.
# PG_VERSION=18 takes that version from conda-forge, which needs micromamba. PG_BIN names installed programs.
set -euo pipefail
cd "$(dirname "$0")"
source ../../../tools/goflags.sh
../servers/install.sh postgres
if [ -n "${PG_VERSION:-}" ]; then
  PG_BIN=$(../servers/postgres-bin.sh "$PG_VERSION")
  export PG_BIN
fi
flags=("$@")
if [ "${1:-}" = -record ]; then
  flags=(-run Debezium -record "${@:2}")
fi
go_test_with manual -timeout 20m -parallel 6 . "${flags[@]}"
