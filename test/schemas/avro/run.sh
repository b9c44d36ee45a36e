#!/usr/bin/env bash
# run.sh [record] compares Avro verdicts and stored schemas with Apache Avro for Java on PAIRS
# generated pairs (50,000). With "record" it also rewrites testdata. It needs a JDK and Maven.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
case ${1:-} in
  "") rewrite=false ;;
  record) rewrite=true ;;
  *) echo "usage: run.sh [record]" >&2; exit 2 ;;
esac

jars=$HOME/.cache/apache-avro/$(cksum <"$here/pom.xml" | cut -d' ' -f1)
if [ ! -f "$jars/.done" ]; then
  mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -DoutputDirectory="$jars" >&2
  touch "$jars/.done"
fi
cd "$here"
source ../../../tools/goflags.sh
go_test -count=1 -v . -classpath "$jars/*" -pairs "${PAIRS:-50000}" -rewrite="$rewrite"
