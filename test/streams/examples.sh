#!/usr/bin/env bash
# examples.sh [EXAMPLE...] follows the README of each Streams example, on Moldau and on Apache Kafka.
# A README has four code blocks: the set-up, the program, a query, and what the query prints.
#   BROKERS="moldau kafka"   the brokers to run on
#   PORT=19892               and the ports above it
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
examples=("$@"); [ $# -gt 0 ] || examples=(wordcount sessions inventory payments logalerts schemas)
port=${PORT:-19892}
registry_port=$((port + 8))

# block prints a code block of an example's README, with the ports of this run for its HTTP server and the registry.
block() { # EXAMPLE NUMBER
  awk -v want="$2" '/^```/ { inside = !inside; n += inside; next } inside && n == want' "$root/examples/$1/README.md" |
    sed "s/127.0.0.1:8090/127.0.0.1:$((port + 9))/g; s/127.0.0.1:8081/127.0.0.1:$registry_port/g"
}

prints_what_it_should() { [ "$(bash -c "$(block "$1" 3)" 2>/dev/null)" = "$(block "$1" 4)" ]; } # EXAMPLE

follow() { # EXAMPLE BROKER
  local log=$work/$2/$1.log arguments pid
  (cd "$root" && bash -ec "$(block "$1" 1)" >/dev/null)
  read -ra arguments <<<"$(block "$1" 2 | sed "s#^go run ./examples/$1##")"
  "$work/bin/$1" "${arguments[@]}" -brokers "$MOLDAU_BROKERS" -state "$work/$2/$1-state" >"$log" 2>&1 &
  pid=$!
  started+=("$pid")
  local deadline=$((SECONDS + 90))
  until prints_what_it_should "$1"; do
    if [ "$SECONDS" -gt "$deadline" ] || ! kill -0 "$pid" 2>/dev/null; then
      tail -20 "$log" >&2
      diff <(block "$1" 4) <(bash -c "$(block "$1" 3)") >&2 || true
      die "$1 on $2 does not print what its README says"
    fi
    sleep 0.5
  done
  kill "$pid"
  wait "$pid" || die "$1 on $2 exited with status $? when it was stopped: $(tail -5 "$log")"
  echo "$1 on $2: as its README says"
}

build_moldau
mkdir "$work/bin"
ln -s "$moldau" "$work/bin/moldau"
(cd "$root" && go build -o "$work/bin" "${examples[@]/#/./examples/}")
export PATH=$work/bin:$PATH MOLDAU_BROKERS=127.0.0.1:$port MOLDAU_REGISTRY_URL=http://127.0.0.1:$registry_port LC_ALL=C
for broker in ${BROKERS:-moldau kafka}; do
  "start_$broker" "$work/$broker" "$port"
  "$moldau" registry serve --listen "127.0.0.1:$registry_port" >"$work/$broker/registry.log" 2>&1 &
  registry_pid=$!
  started+=("$registry_pid")
  wait_port "$registry_port" "$registry_pid" "$work/$broker/registry.log"
  for example in "${examples[@]}"; do follow "$example" "$broker"; done
  stop_broker "$registry_pid"
  stop_broker "$broker_pid"
done
