#!/usr/bin/env bash
# zerocopy.sh shows that a fetch leaves the broker without a copy: it counts system calls under strace during raw fetches.
# Needs strace (installed with apt where it is missing) and the right to trace. PORT: 19262.
set -euo pipefail
source "$(dirname "$0")/../harness/lib.sh"
port=${PORT:-19262}
build_moldau
(cd "$root/test/bench" && go build -o "$work/bench" .)
needs strace
start_moldau "$work/broker" "$port"
"$work/bench" reqs -brokers "127.0.0.1:$port" -api produce -topic raw -records 1000 -requests 100 >/dev/null
strace -f -c -o "$work/calls" -e trace=sendfile,splice,read,pread64,write,writev -p "$broker_pid" 2>/dev/null &
tracer=$!
for _ in $(seq 100); do grep -q "^TracerPid:	*[1-9]" "/proc/$broker_pid/status" && break; sleep 0.05; done
"$work/bench" reqs -brokers "127.0.0.1:$port" -api fetch -topic raw -conns 2 -depth 2 -duration 3s >"$work/fetch.json"
kill -INT "$tracer"; wait "$tracer" || true
cat "$work/calls"
answers=$(python3 -c 'import json,sys; print(json.load(open(sys.argv[1]))["extra"]["requests"])' "$work/fetch.json")
calls=$(awk '$NF=="splice" {print $4}' "$work/calls") # into a pipe, and out of it
echo "$answers answers of 1 MB, ${calls:-0} splice calls"
[ "${calls:-0}" -ge $((2 * answers)) ] || die "fewer than two splice calls an answer"
