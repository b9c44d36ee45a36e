#!/usr/bin/env bash
# cost.sh measures what metrics cost one broker: idle memory, their share of its CPU under load, and
# scrapes of many partitions. A few minutes. The share comes from a CPU profile, because two runs
# differ by more than it. Needs curl. PORT: 19740, and the 60 after it. BENCH_BIN skips a build.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
source "$root/test/bench/loads.sh"
port=${PORT:-19740}
url=http://127.0.0.1:$((port + 10)) brokers=127.0.0.1:$port bench=${BENCH_BIN:-$work/bench} SECONDS_PER_RUN=5 DISK=$work
BROKER_CONF=$'http.pprof.enable=true\nlog.ack.durability=os\nhttp.listener='${url#http://}
build_moldau
[ -x "$bench" ] || (cd "$root/test/bench" && go build -o "$bench" .)

# The functions that run only for metrics.
metrics_code='internal/broker/metrics|prometheus|Exchange..complete|Server..uptime|Traffic..appended|countSent|Exchange..RecordError'

requests() { # API
  curl -fsS "$url/metrics" | awk -v name="moldau_request_duration_seconds_count{api=\"$1\",origin=\"client\"}" '$1 == name { n = $2 } END { printf "%.0f", n }'
}

cpu_share() { # LOAD API; the profile of 3 s includes one scrape
  local before loading share
  before=$(requests "$2")
  run_load "$1" >/dev/null &
  loading=$!
  while [ "$(requests "$2")" -lt $((before + 20)) ]; do # a load prepares for a while
    kill -0 "$loading" || die "the load $1 sent no $2 requests"
    sleep 0.2
  done
  (sleep 1 && requests "$2" >/dev/null) &
  curl -fsS -o "$work/profile" "$url/debug/pprof/profile?seconds=3"
  wait "$loading"
  share=$(go tool pprof -top -nodefraction=0 -focus="$metrics_code" "$work/profile" 2>/dev/null | sed -nE 's/^Showing nodes accounting for [^,]*, (.*) total/\1/p')
  [[ $share == *s ]] || die "the profile of the load $1 is empty"
  echo "| Share of the broker's CPU, load $1 | $share |"
}

scrape_time() { # WHAT
  local times
  times=$(for _ in $(seq 9); do curl -fsS --compressed -o "$work/scrape" -w '%{time_total}\n' "$url/metrics"; done | awk '{ printf "%.0f\n", $1 * 1000 }')
  echo "| Scrape of $1 | median $(sort -n <<<"$times" | sed -n 5p) ms, first $(head -1 <<<"$times") ms, $(grep -vc '^#' "$work/scrape") series |"
}

start_moldau "$work/node" "$port"
pids=$broker_pid
scrape_time "an empty broker"
echo "| Memory (RSS) after that | $(awk '/^VmRSS/ { printf "%.0f", $2 / 1000 }' "/proc/$pids/status") MB |"
cpu_share pipelined Produce
cpu_share produce Produce
cpu_share fetch Fetch

call partitions -topic wide -count 10000 -rounds 1 -size 100 -delete=false >/dev/null
scrape_time "10,000 partitions"
mapfile -t topics < <(sed -nE 's/^moldau_topic_size_bytes\{topic="(wide[^"]*)".*/\1/p' "$work/scrape")
"$moldau" group reset behind "${topics[@]}" --to start --create --yes -b "$brokers" >/dev/null 2>&1
scrape_time "the same in ${#topics[@]} topics, with a group that lags on all"
grep -q '^moldau_group_lag_stale_offsets 0$' "$work/scrape" || die "the lag of some partitions was not measured"
