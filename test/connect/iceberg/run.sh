#!/usr/bin/env bash
# run.sh fire|postgres|writers|types|guide|short [GO TEST FLAGS] installs what a suite needs, and runs it on loopback.
# short is the guide and one fault, read by DuckDB and pyiceberg, and needs only Python. The others need
# a JDK and Maven too, and fire and writers need micromamba. After a failure the logs and the data are kept.
#   DURATION=10m SEED=1   how long fire injects faults, and which
#   ON_S3=moldau|apache   the catalog whose tables are in S3; those of the other are in a directory
#   PORT=25200            the first of 60 ports
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
source "$root/test/harness/s3.sh"
cd "$(dirname "$0")"
port=${PORT:-25200} suite=${1:?name a suite} on_s3=
case $suite in
  fire) tools=(spark catalog) on_s3=${ON_S3:-moldau} flags=(-run ^TestFire -length "${DURATION:-10m}" -seed "${SEED:-1}") ;;
  postgres) ../servers/install.sh postgres; tools=(spark) flags=(-run ^TestPostgres) ;;
  writers) tools=(spark catalog) on_s3=${ON_S3:-apache} flags=(-run ^TestOtherWriters) ;;
  types) tools=(spark catalog) flags=(-run ^TestTypes) ;;
  guide) tools=(spark flink) flags=(-run ^TestGuide) ;;
  short) tools=() flags=(-run '^TestFire|^TestGuide' -short) ;;
  *) die "unknown suite $suite" ;;
esac
./tools.sh install python "${tools[@]}"
build_moldau

unset "${!AWS_@}"
if [ -n "$on_s3" ]; then
  prepare_s3 $((port + 30))
  "${s3_command[@]}" >"$work/s3.log" 2>&1 &
  started+=("$!")
fi
BROKER_CONF=$'min.insync.replicas=2\ngroup.initial.rebalance.delay.ms=0\noffsets.topic.num.partitions=3\ntransaction.state.log.num.partitions=3' \
  cluster_properties "$work" "$port"
go_test_with manual -timeout 3h -v . \
  -moldau "$moldau" -dir "$work" -port "$port" -on-s3 "$on_s3" "${flags[@]}" "${@:2}" || { KEEP=1; exit 1; }
