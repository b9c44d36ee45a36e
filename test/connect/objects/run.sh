#!/usr/bin/env bash
# run.sh s3|stores|hdfs|kerberos|pipeline|copy|schemas|memory|bench|upgrade [GO TEST FLAGS] installs and starts the servers of a suite on loopback, and runs it.
# All but kerberos need Python; it and hdfs need a JDK and Maven, and the others micromamba. PORT=21100 is the first of ten ports.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
source "$root/test/harness/s3.sh"
source "$root/test/harness/kdc.sh"
here=$root/test/connect/objects cache=${XDG_CACHE_HOME:-$HOME/.cache} port=${PORT:-21100} suite=${1:?name a suite}
export AWS_EC2_METADATA_DISABLED=true SPARK_LOCAL_IP=127.0.0.1

install_python() { # REQUIREMENT...
  local venv=$cache/moldau-objects/venv
  [ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
  "$venv/bin/pip" install -q --no-compile --disable-pip-version-check "$@"
  PATH=$venv/bin:$PATH
}

await() { # COMMAND...
  local deadline=$((SECONDS + 300))
  until "$@" >/dev/null 2>&1; do
    kill -0 "${started[-1]}" 2>/dev/null && [ "$SECONDS" -lt "$deadline" ] || { tail -20 "$work/server.log" >&2; die "the server did not start"; }
    sleep 0.5
  done
}

start_s3() {
  prepare_s3 "$port"
  install_python pyarrow==27.0.0 fastavro==1.14.0
  "${s3_command[@]}" >"$work/server.log" 2>&1 &
  started+=("$!")
  await bash -c "echo >/dev/tcp/127.0.0.1/$((port + 6))"
  flags=(-s3 "$AWS_ENDPOINT_URL")
}

start_hdfs() { # NAME=VALUE...
  local jars=$cache/hadoop/3.5.0
  [ -f "$jars/.done" ] || { mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -DoutputDirectory="$jars" && touch "$jars/.done"; }
  java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$jars/*" "$here/Hdfs.java" "$work/hdfs" "$port" "$@" >"$work/server.log" 2>&1 &
  started+=("$!")
  await grep -qx ready "$work/server.log"
  flags=(-hdfs "127.0.0.1:$port")
}

start_secured_hdfs() {
  start_kdc $((port + 6))
  keytab hdfs hdfs/localhost@HOME.TEST
  keytab connect connect@HOME.TEST
  JDK_JAVA_OPTIONS=-Djava.security.krb5.conf=$KRB5_CONFIG start_hdfs hadoop.security.authentication=kerberos \
    dfs.{namenode,datanode}.kerberos.principal=hdfs/localhost@HOME.TEST dfs.{namenode,datanode}.keytab.file="$kdc/hdfs.keytab" \
    dfs.block.access.token.enable=true dfs.data.transfer.protection=privacy ignore.secure.ports.for.testing=true
  flags+=(-kdc "$kdc")
}

case $suite in
  s3) start_s3; tests=^TestS3 ;;
  stores) start_s3; cd "$root"; go_test_with manual -v -run ^TestServer ./internal/storage/objstore/s3store "${flags[@]}" "${@:2}"; exit ;;
  memory) start_s3; tests=^TestMemory ;;
  bench) start_s3; tests=^TestBench ;;
  hdfs) install_python pyspark==4.0.0; start_hdfs; tests=^TestHDFS ;;
  kerberos) start_secured_hdfs; tests=^TestKerberos ;;
  pipeline) "$here/../servers/install.sh" postgres; start_s3; tests=^TestPipeline ;;
  copy) "$here/../servers/install.sh" postgres mariadb; start_s3; tests=^TestCopyADatabase ;;
  schemas) "$here/../servers/install.sh" postgres; start_s3; tests=. here=$root/test/schemas/pipeline ;;
  upgrade) start_s3; "$root/test/e2e/upgrade/run.sh" "${@:2}" "${flags[@]}"; exit ;;
  *) die "unknown suite $suite" ;;
esac
build_moldau
cd "$here"
go_test_with manual -timeout 20m -v -run "$tests" . -moldau "$moldau" "${flags[@]}" "${@:2}"
