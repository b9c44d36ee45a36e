#!/usr/bin/env bash
# tiered.sh [record] checks the recorded responses of tiered storage against Apache Kafka 4.4.0, or records them. Kafka
# runs with the storage plugin of its own tests, which keeps segments in a directory. About 2 min. PORT: 19962.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19962}
cd "$root"

mvn -q -B -f test/harness/kafka/pom.xml dependency:copy -Dartifact=org.apache.kafka:kafka-storage:4.4.0:jar:test-fixtures -DoutputDirectory="$work/plugin" >&2
mkdir "$work/bucket"
settings="$(cat test/compat/oracle/testdata/tiered/server.properties)
remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
rsm.config.dir=$work/bucket"
CP="$work/plugin/*" KAFKA_CONF=$settings KAFKA_HEAP=512M start_kafka "$work/kafka" "$port"

flags=()
[ "${1:-}" != record ] || flags=(-record)
ORACLE_REFERENCE=1 MOLDAU_TIERED_BOOTSTRAP=127.0.0.1:$port go_test -count=1 -v ./test/compat/oracle -run TieredStorage "${flags[@]}"
