#!/usr/bin/env bash
# gotest.sh is make test. It runs the Go tests of the main module in two phases: first those that compute or
# run in virtual time, and then, few at a time, the TestReal tests and examples, which need real sockets, processes or time.
# For each failed test it prints the command that repeats it.
#   AREA=streams   only that product; the function area below lists them
#   PKG=DIRECTORY  only that package; DIRECTORY/... includes those below it
#   SINCE=COMMIT   only the packages whose own Go files differ from that commit; at most the 25 that differ most
#   TEST=NAME      only that test, or TestName/subtest, verbosely; it fails if the test is missing or skipped
#   COUNT=1        runs each test so often, and uses no cached result
#   LONG=1         the long form: without -short
#   RACE=1         under the race detector, which needs a C compiler
#   ARGS=-v        further arguments of go test
set -euo pipefail
cd "$(dirname "$0")/../.."
source tools/goflags.sh
module=$(go list -m)
export TZ=UTC # Go's test cache does not know the time zone

real='^(TestReal[A-Z_]|Example)' # an example shows what users write, and so has no virtual time
# These start first, so that the other cores are not idle at the end.
slowest='internal/broker|streams/internal/integration|internal/cli|test/integration/.*|sim/whole|internal/storage/log'
# These are slow under the race detector and gain nothing: seeded simulators, other tests on one
# goroutine, and checks of the source tree.
no_race='sim|sim/cluster|sim/replication|sim/whole|internal/arch|internal/kafka/balance|streams/internal/join|test/streams/oracle|test/connect/oracle'
# These tests of internal/storage/log enumerate thousands of cases, and take minutes under the race detector.
race_long_only='TestPowerCutsDuringCompaction|TestPowerCutsAfterAnOvertakenCleaning|TestEverySyncOfACompactionIsNeeded|TestPowerLossKeepsWhatWasSynced|TestUncheckedRanges'
# This one would take hours there, and repeats the workload of TestPowerLossKeepsWhatWasSynced.
never_race=TestEverySyncIsNeeded

die() { echo "make test: $*" >&2; exit 2; }

area() { # NAME; prints the folders of the product as a regular expression
  case $1 in
    broker) echo 'internal/(base|kafka|security|storage|control|broker)|embedded|sim|test/(compat|fault|integration/cluster)' ;;
    cli) echo 'cmd|internal/(cli|client|apply)|test/integration/services' ;;
    connect) echo 'connect|internal/connect|examples/connector|test/(connect|integration/connect)' ;;
    console) echo 'internal/console|test/integration/services' ;;
    schemas) echo 'serde|internal/(schema|registry)|examples/schemas|test/(schemas|integration/services)' ;;
    streams) echo 'streams|examples/(inventory|logalerts|payments|schemas|sessions|wordcount)|test/streams' ;;
    repository) echo 'internal/arch|test/(harness|runner|e2e/(docs|weight))' ;;
    *) die "there is no area $1; choose from broker, cli, connect, console, schemas, streams and repository" ;;
  esac
}

test_files() { # PATTERN
  go list -tags="$test_tags" -f '{{range .TestGoFiles}}{{$.ImportPath}}/{{.}}
{{end}}{{range .XTestGoFiles}}{{$.ImportPath}}/{{.}}
{{end}}' "$1" | sed -n "s|^$module/||p"
}

folders() { sed 's|/[^/]*$||' | sort -u; }
matching() { grep "$@" || [ $? = 1 ]; } # grep, where no match is no error

# changed_lines prints the added and the removed lines and the name of each Go file, also of untracked ones.
changed_lines() { # COMMIT
  git diff --numstat --no-renames "$1" -- '*.go' || return
  git ls-files --others --exclude-standard -- '*.go' | while read -r file; do echo "$(wc -l <"$file") 0 $file"; done
}

# most_changed prints those of the packages that have changed since the commit.
most_changed() { # COMMIT PACKAGES
  local changed most=25
  changed=$(changed_lines "$1" |
    awk '{ sub("/[^/]*$", "", $3); lines[$3] += $1 + $2 } END { for (dir in lines) print lines[dir], dir }' |
    sort -rn | cut -d' ' -f2 | matching -Fx "$2") || die "cannot compare with SINCE=$1"
  sed -n "1,${most}p" <<<"$changed"
  sed -n "$((most + 1)),\$s/^/changed, but not among the $most that changed most: /p" <<<"$changed" >&2
}

run() { # PACKAGES FLAG...
  [ -n "$1" ] || return 0
  local ordered
  ordered=$(matching -Ex "$slowest" <<<"$1" && matching -vEx "$slowest" <<<"$1")
  go_test "${flags[@]}" "${@:2}" $(sed 's|^|./|' <<<"$ordered") ${ARGS:-} 2>&1 | tee -a "$log" || status=1
}

# compile_untested compiles the selected packages that have no tests, in case no test imports them.
compile_untested() {
  local untested
  untested=$(go list -tags="$test_tags" -f '{{if not (or .TestGoFiles .XTestGoFiles)}}{{.ImportPath}}{{end}}' "$pattern" |
    matching -E "^$module/($in_area)(/|\$)")
  [ -z "$untested" ] || go_test $untested 2>&1 | matching -vF '[no test files]' | tee -a "$log" || status=1
}

# check_ran fails unless each test that TEST names has passed. go test passes if it is misspelt or skipped.
check_ran() {
  local names=("$name") levels one
  [[ $name == *'('* ]] || IFS='|' read -ra names <<<"$name"
  levels="(/[^ ]+){$(($(tr -cd / <<<"$TEST" | wc -c)))} "
  for one in "${names[@]}"; do
    if grep -qE -e "--- PASS: ($one)$levels" "$log"; then continue; fi
    grep -qE -e "--- SKIP: ($one)[/ ]" "$log" && die "$one was skipped, for the reason above; make test-long has the long tests"
    die "there is no test $one${TEST#"$name"}"
  done
}

# assignments prints those of the variables that are set, quoted for the shell and for make.
assignments() { # NAME...
  local variable
  for variable; do
    [ -z "${!variable:-}" ] || printf ' %s=%q' "$variable" "${!variable//\$/\$\$}"
  done
}

[[ ! " ${ARGS:-} " =~ \ --?(run|count)[=\ ] ]] || die "ARGS=$ARGS would override the selection; use TEST and COUNT"
[[ ${COUNT:-1} =~ ^[1-9][0-9]*$ ]] || die "COUNT=$COUNT runs no test; use 1 or more"
seeds=$(assignments SEED SEEDS FIRST STEPS MINUTES SLIPS OMIT RAPID_SEED RAPID_CHECKS CONNECTTEST_SEED)
[ -z "$seeds" ] || COUNT=${COUNT:-1} # Go's test cache misses a variable that is read before the first test

log=$(mktemp)
trap 'rm -f "$log"' EXIT
status=0

pattern=${PKG:-...}
for prefix in "$module/" "$PWD/" ./; do pattern=${pattern#"$prefix"}; done
pattern=./$pattern
in_area='.*'
files=$(test_files "$pattern")
packages=$(folders <<<"$files")
if [ -n "${AREA:-}" ]; then
  in_area=$(area "$AREA")
  packages=$(matching -E "^($in_area)(/|\$)" <<<"$packages")
fi
if [ -z "$packages" ]; then
  compile_untested
  die "no package with tests matches${PKG:+ PKG=$PKG}${AREA:+ AREA=$AREA}"
fi

flags=(-timeout "$([ -n "${LONG:-}" ] && echo 2h || echo 30m)")
[ -n "${LONG:-}" ] || flags+=(-short)
[ -z "${COUNT:-}" ] || flags+=(-count "$COUNT")
left_out=$real
if [ -n "${RACE:-}" ]; then
  flags+=(-race)
  # Without this option, every process that a test starts sleeps for a second before it exits.
  export CGO_ENABLED=1 GORACE=${GORACE:-atexit_sleep_ms=0}
  [ -n "${PKG:-}" ] || packages=$(matching -vEx "$no_race" <<<"$packages")
  left_out+="|^$never_race\$"
  [ -n "${LONG:-}" ] || left_out+="|^($race_long_only)\$"
fi
if [ -n "${SINCE:-}" ]; then
  packages=$(most_changed "$SINCE" "$packages")
  [ -n "$packages" ] || { echo "no package with tests has changed since $SINCE"; exit 0; }
fi

if [ -n "${TEST:-}" ]; then
  name=${TEST%%/*}
  packages=$(matching -lE "^func ($name)\\(" $files | folders | matching -Fx "$packages")
  [ -n "$packages" ] || die "there is no test $name${PKG:+ in $PKG}${AREA:+ in the area $AREA}"
  run "$packages" -v -run "^($name)\$${TEST#"$name"}"
  [ "$status" != 0 ] || check_ran
else
  echo "compiling and testing $(($(wc -l <<<"$packages"))) packages"
  run "$packages" -skip "$left_out"
  run "$(matching -lE "^func ${real#^}" $files | folders | matching -Fx "$packages")" -run "$real" -p 2 -parallel 2
  [ -n "${RACE:-}" ] || compile_untested
fi

given=$(assignments LONG RACE ARGS)$seeds chosen=$(assignments TEST) \
  awk -v module="$module/" -v runs="${COUNT:-1}" -f test/runner/repeat.awk "$log"
exit "$status"
