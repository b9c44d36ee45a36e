#!/usr/bin/env bash
# fuzz.sh runs schemathesis against the OpenAPI document that a broker serves. No response may be a 5xx, and each must be as
# the document says. About 5 min.
#   EXAMPLES=50   random requests for each operation; SEED=7 repeats a run
#   PORT=19592    of the broker; the API is on the next one
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/../../harness/lib.sh"
port=${PORT:-19592}
api=http://127.0.0.1:$((port + 1))/api/v1

venv=${XDG_CACHE_HOME:-$HOME/.cache}/moldau-api/schemathesis-$(cksum <"$here/requirements.txt" | cut -d' ' -f1)
if [ ! -f "$venv/.done" ]; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install -q --disable-pip-version-check -r "$here/requirements.txt"
  touch "$venv/.done"
fi

build_moldau
# With an authorizer, the routes for ACLs do their work. The console's user stays a super user whatever they create.
BROKER_CONF="http.listener=127.0.0.1:$((port + 1))
console.enable=true
console.listener.name=PLAINTEXT
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
offsets.topic.num.partitions=1
share.coordinator.state.topic.num.partitions=1" start_moldau "$work/broker" "$port"
wait_port $((port + 1)) "$broker_pid" "$work/broker/moldau.log"
cli() { "$moldau" "$@" -b "127.0.0.1:$port" >/dev/null; }

# seed creates what hooks.py names, so that requests get past the 404.
seed() {
  cli topic create orders jobs dead scratch -p 2
  seq -f '{"n": %g}' 1 200 | cli put orders
  seq -f '{"n": %g}' 1 5 | cli put jobs
  cli group reset billing orders --to start --create --yes
  cli group reset scratch orders --to start --create --yes
  cli queue config mailer share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dead
  cli queue reset mailer jobs --to start --create --yes
  cli queue reset scratch-queue jobs --to start --create --yes
  seq -f '{"n": %g}' 1 5 | cli put dead -H __dlq.errors.group=mailer -H __dlq.errors.topic=jobs -H __dlq.errors.partition=0
  echo password | cli user add scratch
}

fuzz() { # FILTER...
  (cd "$work" && PYTHONPATH=$here PYTHONDONTWRITEBYTECODE=1 SCHEMATHESIS_HOOKS=hooks NO_PROXY=127.0.0.1 "$venv/bin/schemathesis" run "$api/openapi.json" \
    --checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance \
    --phases coverage,fuzzing --max-examples "${EXAMPLES:-50}" ${SEED:+--seed "$SEED"} --max-redirects 0 --request-timeout 60 \
    --generation-database none --suppress-health-check all --warnings off --no-color "$@")
}

seed
status=0
fuzz --exclude-path-regex '/tail$' || status=$? # a tail never ends
cli cluster health || die "the cluster is not healthy after the run"
sound "$work/broker/moldau.log" || die "the broker has logged a bug"
exit "$status"
