#!/usr/bin/env bash
# record.sh [check] runs the cases through Apache Kafka 4.3.1's TopologyTestDriver and writes the
# inputs and outputs to testdata. With "check" it fails if they differ from what is there. It needs
# a JDK and takes about 30 s.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
here=$root/test/streams/oracle
case ${1:-} in
  "") out=$here/testdata ;;
  check) out=$work/testdata ;;
  *) die "usage: record.sh [check]" ;;
esac

mkdir -p "$out"
javac -proc:none -d "$work/classes" -cp "$("$kafka" install)/*" "$here"/java/*.java
CP=$work/classes "$kafka" java Recorder "$out" "$work/state"
diff -ru "$here/testdata" "$out" || die "Kafka Streams' output differs from testdata; if the cases changed, run record.sh"
