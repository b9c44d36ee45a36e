#!/usr/bin/env bash
# jobs.sh [LANGUAGE...] follows the README of examples/jobs with two workers in each language: go and
# java (default: both). The README's code blocks are the set-up (1), what the workers print (4), a
# query for the dead letters (5), and what that prints (6).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/common.sh"
example=$root/examples/jobs
languages=("$@"); [ $# -gt 0 ] || languages=(go java)
if [ "${BROKER:-moldau}" = kafka ]; then say "   skipped: Apache Kafka has no retry backoff or dead letters"; exit 0; fi

# block prints a code block of the README, with a queue and topics for this language.
block() { # NUMBER
  awk -v want="$1" '/^```/ { inside = !inside; n += inside; next } inside && n == want' "$example/README.md" |
    sed -E "s/(mailer|emails)/$language-\1/g"
}

has_dead_letters() { equal <(block 6 | sort) <(bash -c "$(block 5)" 2>/dev/null | sort); }
has_no_lag() { moldau queue ls "$language-mailer" -o json | grep '^    "lag": 0,' >/dev/null; }

start_broker
mkdir "$work/bin"
ln -s "$moldau" "$work/bin/moldau"
export PATH=$work/bin:$PATH MOLDAU_BROKERS=$bootstrap
for language in "${languages[@]}"; do
  case $language in
    go)
      (cd "$root" && go build -o "$work/mailer" ./examples/jobs/go)
      program=("$work/mailer") ;;
    java)
      build_java "$example/java/pom.xml" "$example/java/src/main/java/Mailer.java"
      program=("${java[@]}" Mailer) ;;
    *) die "no example in $language; there are go and java" ;;
  esac
  bash -ec "$(block 1)" >/dev/null
  launch "$language-1" "${program[@]}" "$bootstrap" "$language-mailer" "$language-emails"
  first=$pid
  launch "$language-2" "${program[@]}" "$bootstrap" "$language-mailer" "$language-emails"
  await "a dead letter for each failed job" has_dead_letters
  await "an empty queue" has_no_lag
  stop "$first"
  stop "$pid"
  equal <(block 4) <(grep -h '^sent to' "$work/$language"-[12].log | sort) || fail "the $language workers do not print what the README says"
  echo "   $language job queue: as its README says"
done
