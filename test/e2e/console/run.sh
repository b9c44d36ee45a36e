#!/usr/bin/env bash
# run.sh [SUITE...] [-- PLAYWRIGHT-FLAG...] drives the console in headless Chromium. It needs Node.js 20.19 or later.
#   short    every screen of the demo on three nodes, with axe
#   plain    every screen and dialog on three nodes, each dialog's command in sh, and then an outage
#   secure   every screen and dialog on three nodes with TLS, logins and ACLs
#   single   one node: empty, and then with a 50 MB record and 10,000 topics
#   tiered   one node with a bucket: a tiered topic
#   links    two single nodes, one of which copies the other
#   team     one console for three clusters: one open, one with a login and masking, and one that is down
#   kafka    the topic, record and group screens on Apache Kafka; needs a JDK
# The default is plain, secure, single, tiered, links and team. PORT (19700) is the first of 60 ports. With FRESH_PAGE=1 the browser
# gets internal/console/dist in place of the page that BROKER_BIN embeds.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19700}
suites=()
while [ $# -gt 0 ] && [ "$1" != -- ]; do suites+=("$1"); shift; done
[ ${#suites[@]} -gt 0 ] || suites=(plain secure single tiered links team)
flags=("${@:2}")

serve() { # NAME READY-TEXT ARGUMENT...: starts moldau, and waits until it prints the text
  local log=$dir/$1.log pid
  "$moldau" "${@:3}" >"$log" 2>&1 &
  pid=$!
  started+=("$pid")
  for _ in $(seq 1200); do
    if grep -qs "$2" "$log"; then return; fi
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.1
  done
  tail -20 "$log" >&2
  die "moldau $3 did not start"
}

# settings are the tests' variables. They are not exported, because a broker would read MOLDAU_* too.
start_dev() { # SCHEME FLAG...
  local web=$1://127.0.0.1
  serve dev 'client, err' dev --data "$dir/data" --port "$port" --http-port $((port + 10)) \
    --registry-port $((port + 15)) --connect-port $((port + 16)) --override group.initial.rebalance.delay.ms=0 "${@:2}"
  brokers=$(sed -n 's/^Moldau is ready at //p' "$dir/dev.log")
  settings=("CONSOLE_URL=$web:$((port + 10))" "MOLDAU_BROKERS=$brokers" "DEV_LOG=$dir/dev.log"
    "MOLDAU_REGISTRY_URL=$web:$((port + 15))" "MOLDAU_CONNECT_URL=$web:$((port + 16))")
}

start_console() { # FLAG...; sets front
  front=http://127.0.0.1:$((port + 20))
  serve console "$front" console -b "$brokers" --listen "${front#http://}" "$@"
}

play() { # PROJECT
  env "${settings[@]}" PATH="$work/bin:$PATH" XDG_CONFIG_HOME="$dir" RESULTS="$work/results/$1" \
    node_modules/.bin/playwright test --project "$1" "${flags[@]}" || failed+=("$1")
}

suite_short() {
  start_dev http --nodes 3 --demo
  play short
}

suite_plain() {
  start_dev http --nodes 3 --demo
  start_console --read-only --schema-registry-url "http://127.0.0.1:$((port + 15))" --connect-url "http://127.0.0.1:$((port + 16))"
  settings+=("READ_ONLY_URL=$front")
  play plain
  play commands
  play outage
}

suite_secure() {
  start_dev https --nodes 3 --demo --secure
  settings+=("MOLDAU_COMMAND_CONFIG=$dir/data/security/client.properties" "ADMIN_PASSWORD=$(cat "$dir/data/security/admin.password")")
  play secure
}

suite_single() {
  start_dev http
  play single
}

suite_tiered() {
  start_dev http --tiered
  play tiered
}

suite_links() {
  start_moldau "$dir/source" $((port + 30))
  start_dev http
  start_console --read-only
  settings+=("SOURCE_BROKERS=127.0.0.1:$((port + 30))" "READ_ONLY_URL=$front")
  play links
}

suite_team() {
  start_moldau "$dir/staging" $((port + 30))
  start_dev https --secure
  local -x XDG_CONFIG_HOME=$dir
  "$moldau" ctx add staging -b "127.0.0.1:$((port + 30))"
  "$moldau" ctx add prod --command-config "$dir/data/security/client.properties"
  "$moldau" ctx add down -b "127.0.0.1:$((port + 50))"
  front=http://127.0.0.1:$((port + 20))
  serve console "$front" console --clusters staging,prod,down --masking-file masking.yaml --listen "${front#http://}"
  settings=("CONSOLE_URL=$front" "MOLDAU_BROKERS=$brokers" "PROD_PASSWORD=$(cat "$dir/data/security/admin.password")")
  play team
}

suite_kafka() {
  KAFKA_HEAP=512M KAFKA_CONF=$'offsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0' start_kafka "$dir/kafka" "$port"
  brokers=127.0.0.1:$port
  start_console
  settings=("CONSOLE_URL=$front" "MOLDAU_BROKERS=$brokers")
  play kafka
}

for suite in "${suites[@]}"; do declare -F "suite_$suite" >/dev/null || die "there is no suite $suite; the head of this script lists them"; done
needs node
packages chromium-headless-shell # it has no window to draw, and so takes far less CPU than chromium
build_moldau
mkdir "$work/bin"
ln -s "$(realpath "$moldau")" "$work/bin/moldau"
moldau=$work/bin/moldau
cd "$root/test/e2e/console"
./install.sh

failed=()
for suite in "${suites[@]}"; do
  dir=$(mktemp -d "$work/$suite.XXX")
  "suite_$suite"
  for pid in "${started[@]}"; do stop_broker "$pid"; done
  started=()
  sound "$dir"/*.log || failed+=("the logs of $suite")
done
[ ${#failed[@]} = 0 ] || die "failed: ${failed[*]}; KEEP=1 keeps the logs and screenshots"
