#!/usr/bin/env bash
# run.sh [GO TEST FLAGS] checks the search sink against a real OpenSearch node on loopback. It needs a
# JDK and Maven, and takes about a minute. Environment: OPENSEARCH_JARS (where the jars are kept).
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
here=$root/test/connect/search
jars=${OPENSEARCH_JARS:-$HOME/.cache/opensearch/2.19.7}

if [ ! -f "$jars/.done" ]; then
  mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -DoutputDirectory="$jars"
  touch "$jars/.done"
fi
java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$jars/*" "$here/Server.java" "$work/node" >"$work/node.log" 2>&1 &
node=$!
started+=("$node")
build_moldau
ports=$work/node/logs/http.ports
until [ -s "$ports" ]; do
  kill -0 "$node" 2>/dev/null && [ "$SECONDS" -lt 600 ] || { tail -20 "$work/node.log" >&2; die "OpenSearch did not start"; }
  sleep 0.2
done

cd "$here"
go_test_with manual -v . -moldau "$moldau" -opensearch "http://$(head -1 "$ports")" "$@"
