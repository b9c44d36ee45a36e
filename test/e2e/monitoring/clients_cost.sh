#!/usr/bin/env bash
# clients_cost.sh measures a broker's CPU time while CLIENTS=1000 each push what a Java producer pushes for the
# subscription *, every INTERVAL=30 seconds. The series are scraped at the same interval. It takes three intervals, of
# which the first is not measured. Linux only; needs curl. PORT: 19440, and the 60 after it.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
port=${PORT:-19440} clients=${CLIENTS:-1000} interval=${INTERVAL:-30}
brokers=127.0.0.1:$port http=127.0.0.1:$((port + 10))

ticks() { awk '{ print $14 + $15 }' "/proc/$broker_pid/stat"; }
metric() { curl -fsS "http://$http/metrics" | awk -v name="$1" 'index($1, name) == 1 { n += $2 } END { printf "%.0f", n }'; } # PREFIX
pushes() { metric 'moldau_request_duration_seconds_count{api="PushTelemetry"'; }

build_moldau
(cd "$root" && go build -o "$work/pushers" ./test/e2e/monitoring/pushers)
BROKER_CONF=http.listener=$http start_moldau "$work/node" "$port"
"$moldau" clients subscribe all --metrics '*' --interval "${interval}s" -b "$brokers" >/dev/null
"$work/pushers" "$brokers" "$clients" &
pushers=$!
started=("$pushers" "$broker_pid")
sleep "$interval"

pushed=$(pushes) before=$(ticks) began=$EPOCHREALTIME
for _ in 1 2; do
  sleep "$interval"
  curl -fsS --compressed -o "$work/scrape" "http://$http/metrics/clients"
done
share=$(awk "BEGIN { printf \"%.2f\", 100 * ($(ticks) - $before) / $(getconf CLK_TCK) / ($EPOCHREALTIME - $began) }")
kill -0 "$pushers" || die "a client has failed"
[ "$(metric moldau_telemetry_clients)" = "$clients" ] || die "not every client has pushed"
[ "$(metric moldau_telemetry_dropped_points_total)" = 0 ] || die "data points were dropped"
echo "| Pushes of $clients clients in $((2 * interval)) s | $(($(pushes) - pushed)) |"
echo "| Series in each of 2 scrapes | $(grep -vc '^#' "$work/scrape") |"
echo "| The broker's whole CPU time (goal: under 2 %) | $share % of a core |"
echo "| Memory (RSS) | $(awk '/^VmRSS/ { printf "%.0f", $2 / 1000 }' "/proc/$broker_pid/status") MB |"
