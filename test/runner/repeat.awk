# Reads the output of go test, and prints the command that repeats each failed test. A test names its seed
# with the words "repeat with NAME=VALUE". Rapid and connecttest have words of their own.
#   module   the prefix of every import path
#   runs     the COUNT of the run
# These are in the environment, because awk would interpret their backslashes:
#   given    the other variables of the run, which the seed overrides
#   chosen   its assignment of TEST, for a failure that names no test

BEGIN { given = ENVIRON["given"] }

function top_level(name) { sub("/.*", "", name); return name }
function fail(name) { test = top_level(name); if (count == 0 || failed[count] != test) failed[++count] = test }
function seeded(variables) { if (!(test in seed)) seed[test] = " " variables }

/^=== (RUN|NAME|CONT) / { test = top_level($3) }
/^--- FAIL: / { fail($3) }
/^\t\tTest[^ ]* \([0-9hms]+\)$/ { fail($1) } # it was running at the timeout
/^panic: Test[^ ]*: / { fail(substr($2, 1, length($2) - 1)) } # from package virtual

match($0, /repeat with( [A-Z_]+=[^ ]+)+/) { seeded(substr($0, RSTART + 12, RLENGTH - 12)) }
match($0, /CONNECTTEST_SEED=[0-9]+/) { seeded(substr($0, RSTART, RLENGTH)) }
match($0, /-rapid\.seed=[0-9]+/) { seeded("RAPID_SEED=" substr($0, RSTART + 12, RLENGTH - 12)) }

/^(ok|FAIL) *\t/ && index($2, module) == 1 {
  command = "repeat: make test COUNT=" runs " PKG=" substr($2, length(module) + 1)
  for (i = 1; i <= count; i++) print command " TEST=" failed[i] given seed[failed[i]]
  if ($1 == "FAIL" && count == 0) print command ENVIRON["chosen"] given # it did not compile, or crashed
  count = 0
  split("", seed)
}
