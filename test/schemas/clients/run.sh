#!/usr/bin/env bash
# run.sh exchanges Avro, Protobuf and JSON Schema records between package serde and Confluent's clients
# for Python and JavaScript. The test is in test/integration/services. Arguments go to `go test`.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
clients=${XDG_CACHE_HOME:-$HOME/.cache}/moldau-schemas
python_packages=("confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.0")
npm_packages=(@confluentinc/kafka-javascript@1.10.1 @confluentinc/schemaregistry@1.10.1)

if [ "$(cat "$clients/python/.done" 2>/dev/null)" != "${python_packages[*]}" ]; then
  python3 -m venv "$clients/python"
  "$clients/python/bin/pip" install -q "${python_packages[@]}"
  echo "${python_packages[*]}" >"$clients/python/.done"
fi
if [ "$(cat "$clients/npm/.done" 2>/dev/null)" != "${npm_packages[*]}" ]; then
  packages libssl-dev libsasl2-dev libzstd-dev liblz4-dev libcurl4-openssl-dev zlib1g-dev
  mkdir -p "$clients/npm"
  CKJS_LINKING=dynamic npm install --silent --prefix "$clients/npm" "${npm_packages[@]}"
  echo "${npm_packages[*]}" >"$clients/npm/.done"
fi

cd "$root"
NODE_PATH=$clients/npm/node_modules go_test_with manual -v -run '^TestRealConfluentClients$' ./test/integration/services "$@" \
  -python "$clients/python/bin/python" -node node
