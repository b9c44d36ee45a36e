#!/usr/bin/env bash
# run.sh [record] compares the converters and transforms with Apache Kafka 4.3.1's on generated
# cases. With "record" it also rewrites testdata. It needs a JDK and takes about a minute.
# Environment: CASES (of each kind, 2500), SEED (a random one).
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
here=$root/test/connect/oracle
case ${1:-} in
  "") rewrite=false ;;
  record) rewrite=true ;;
  *) die "usage: run.sh [record]" ;;
esac

javac -proc:none -d "$work/classes" -cp "$("$kafka" install)/*" "$here"/java/*.java
cd "$here"
CP=$work/classes go_test -count=1 -v . \
  -kafka "$kafka" -rewrite="$rewrite" -cases "${CASES:-2500}" -seed "${SEED:-$RANDOM}"
