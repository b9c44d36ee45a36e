# Reads the output of go test, and prints the command that repeats each failed test. A test names its seed
# with the words "repeat with NAME=VALUE". Rapid and connecttest have words of their own.
#   module   the prefix of every import path
#   given    the variables of the run, which the seed overrides

function top_level(name) { sub("/.*", "", name); return name }
function seeded(variables) { if (!(test in seed)) seed[test] = " " variables }

/^=== (RUN|NAME|CONT) / { test = top_level($3) }
/^--- FAIL: / { test = $3; failed[++count] = test }

match($0, /repeat with( [A-Z_]+=[^ ]+)+/) { seeded(substr($0, RSTART + 12, RLENGTH - 12)) }
match($0, /CONNECTTEST_SEED=[0-9]+/) { seeded(substr($0, RSTART, RLENGTH)) }
match($0, /-rapid\.seed=[0-9]+/) { seeded("RAPID_SEED=" substr($0, RSTART + 12, RLENGTH - 12)) }

/^(ok|FAIL) *\t/ && index($2, module) == 1 {
  command = "repeat: make test COUNT=1 PKG=" substr($2, length(module) + 1)
  for (i = 1; i <= count; i++) print command " TEST=" failed[i] given seed[failed[i]]
  if ($1 == "FAIL" && count == 0) print command given # it did not compile, timed out or crashed
  count = 0
  split("", seed)
}
