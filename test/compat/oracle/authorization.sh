#!/usr/bin/env bash
# authorization.sh [record] checks the recorded authorization matrix against Apache Kafka 4.4.0, or records it, and then
# has kafka-acls manage the rules of a Moldau process of this tree. SKIP_KAFKA=1 leaves out the first. About 2 min. PORT: 19952.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19952}
settings=$(cat "$root/test/compat/oracle/testdata/authorization.properties")
cd "$root"

if [ -z "${SKIP_KAFKA:-}" ]; then
  source test/compat/oracle/reporter.sh
  KAFKA_CONF=$settings$'\n'$reporter start_kafka "$work/kafka" "$port"
  flags=()
  [ "${1:-}" != record ] || flags=(-record)
  ORACLE_REFERENCE=1 MOLDAU_SECURED_BOOTSTRAP=127.0.0.1:$port go_test -count=1 -v ./test/compat/oracle -run AuthorizationMatrix "${flags[@]}"
  stop_broker "$broker_pid"
fi

build_moldau
BROKER_CONF=$settings start_moldau "$work/broker" "$port"

as() { # USER TOOL ARGS...
  printf '%s\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN \
    "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"$1\" password=\"secret\";" >"$work/client.properties"
  "$kafka" "$2" --bootstrap-server "127.0.0.1:$port" --command-config "$work/client.properties" "${@:3}" >"$work/out" 2>&1
}
says() { grep -q "$1" "$work/out" || die "expected \"$1\" in: $(cat "$work/out")"; }
denied() { if as "$@"; then die "$* succeeded"; fi; says AuthorizationException; }

producer=(--allow-principal User:allow --producer --topic app- --resource-pattern-type prefixed)
denied allow kafka-acls --add "${producer[@]}"
as super kafka-acls --add "${producer[@]}"
as super kafka-acls --list --topic app-orders --resource-pattern-type match
says "principal=User:allow, host=\*, operation=WRITE, permissionType=ALLOW"
as allow kafka-topics --create --topic app-orders
as super kafka-acls --remove --force "${producer[@]}"
denied allow kafka-topics --create --topic app-payments
echo "kafka-acls added, listed and removed rules, and they took effect"
