#!/usr/bin/env bash
# examples.sh [LANGUAGE...] runs the read-process-write loops in examples/transactions: go, java and
# python (default: all). Each must exit when the broker rejects one of its records, and lose nothing
# by it. Then a second instance joins, the first is killed and restarted, and the broker is killed.
# The committed output must be the input in upper case, in order for each key.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/common.sh"
examples=$root/examples/transactions
languages=("$@"); [ $# -gt 0 ] || languages=(go java python)

# build sets program to the command that runs an example.
build() { # LANGUAGE
  case $1 in
    go)
      (cd "$root" && go build -o "$work/uppercase" ./examples/transactions/go)
      program=("$work/uppercase") ;;
    java)
      build_java "$examples/java/pom.xml" "$examples/java/src/main/java/Uppercase.java"
      program=("${java[@]}" Uppercase) ;;
    python)
      [ -x "$cache/examples/bin/pip" ] || python3 -m venv "$cache/examples"
      "$cache/examples/bin/pip" install -q --disable-pip-version-check -r "$examples/python/requirements.txt"
      program=("$cache/examples/bin/python" "$examples/python/uppercase.py") ;;
    *) die "no example in $1; there are go, java and python" ;;
  esac
}

launch_instance() { launch "$language-$1" "${program[@]}" "$bootstrap" "$input" "$output" "$language-$1"; } # NUMBER
fill() { part "$work/lines" "$1" "$2" | produce "$bootstrap" "$input"; } # FROM TO
limit_output() { # BYTES
  "$kafka" kafka-configs --bootstrap-server "$bootstrap" --topic "$output" --alter --add-config "max.message.bytes=$1" >/dev/null
}

has_two_members() {
  "$kafka" kafka-consumer-groups --bootstrap-server "$bootstrap" --describe --group "uppercase-$input" --state 2>/dev/null |
    grep -E 'Stable +2 *$' >/dev/null
}

# trickle writes the input one percent at a time, so that the instances are busy when they are killed.
trickle() { # FROM TO
  local percent
  for ((percent = $1; percent < $2; percent++)); do fill "$percent" $((percent + 1)); done
}

check_rejected_record() {
  limit_output 100000
  fill 0 20
  launch_instance 1
  await "exit on the oversized record" ended
  if wait "$pid"; then fail "the $language example exited with status 0 after a failed write"; fi
  grep -qiE 'too.?large' "$work/$language-1.log" || fail "the $language example did not report the oversized record"
  limit_output 1000000
}

check_kills() {
  local first second
  launch_instance 1
  first=$pid
  await "commit of 20 % of the output" has_committed "$output" 20
  launch_instance 2
  second=$pid
  trickle 20 35
  await "stable group of two instances" has_two_members
  trickle 35 50
  kill_hard "$first"
  launch_instance 1
  trickle 50 70
  await "commit of 70 % of the output" has_committed "$output" 70
  trickle 70 85
  crash_broker
  trickle 85 100
  await "commit of all output after the broker's restart" has_committed "$output" 100
  kill -0 "$second" || fail "the second instance of the $language example has exited"
  stop "$second"
  stop "$pid"
}

# One record in the first fifth has 200 kB that do not compress.
head -c 150000 /dev/urandom | base64 -w0 >"$work/oversized"
events "$records" | awk -v at=$((records / 10)) -v file="$work/oversized" '
  { text = "apples" } NR == at { getline text <file } { print $0, text }' >"$work/lines"
awk -F'\t' '{ print $1 "\t" toupper($2) }' "$work/lines" >"$work/upper"
start_broker
for language in "${languages[@]}"; do
  input=$language-input output=$language-output
  build "$language"
  create_topic "$input" 3
  create_topic "$output" 2
  check_rejected_record
  check_kills
  equal_by_key "$work/upper" "$output" || fail "the output of the $language example is not that of a batch"
  echo "   $language example: $records records as in a batch after a rejected record and kills of an instance and the broker;" \
    "$(aborted "$output") records were aborted"
done
