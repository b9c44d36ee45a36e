# Builds the applications of this directory. Source it after test/harness/lib.sh.
#   client_java, client_librdkafka   set command to the command line of one
cache=${XDG_CACHE_HOME:-$HOME/.cache}/moldau-conformance here=$root/test/fault/rolling

client_java() {
  local jars=$cache/java-4.4.0 bin
  bin=$(ls /usr/lib/jvm/temurin-*/bin/java 2>/dev/null | tail -1 || true)
  bin=$(dirname "$(readlink -f "${bin:-$(command -v java)}")")
  if [ ! -f "$jars/.done" ]; then
    mvn -q -B -f "$root/test/compat/conformance/java/pom.xml" -Dkafka.version=4.4.0 dependency:copy-dependencies -DoutputDirectory="$jars" >&2
    touch "$jars/.done"
  fi
  mkdir -p "$work/java"
  "$bin/javac" -d "$work/java" -cp "$jars/*" "$here/Rolling.java"
  command="$bin/java -Xmx256m -cp $work/java:$jars/* Rolling"
}
client_librdkafka() {
  local venv=$cache/python-confluent-kafka
  [ -x "$venv/bin/python" ] || python3 -m venv "$venv"
  "$venv/bin/python" -c 'import confluent_kafka' 2>/dev/null || "$venv/bin/pip" install -q confluent-kafka==2.16.0
  command="$venv/bin/python $here/rolling.py"
}
