//go:build unix

package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// suiteVariables change what a suite runs, whether they come from make or from the environment.
// Those that only say where something is, such as PORT, are not among them.
var suiteVariables = strings.Fields(`
	AGAIN AREA ARGS BACKGROUND BENCH_BIN BENCH_ISOLATED BOOTSTRAP BROKER BROKERS BROKER_BIN BROKER_CONF
	BUDGET_MIB CAPPED CASES CA_FILE CLIENTS CODEC COMMITS CONNECTTEST_SEED CONNS CONTROLLER_KILLS COUNT CP CPU_MB
	CPU_PARTITIONS DELAY DELAY_MS DISK DISK_MBS DOC DOWN_FOR DUMP_ONLY DURABILITY DURATION EVERY EXACTLY_ONCE
	EXAMPLES FAILOVERS FAR_SECONDS FIRST FRAMEWORKS FULL_MB FUZZTIME GORACE GUARANTEE HOURS INTERVAL JOBS
	KAFKA_CONF KAFKA_HEAP KAFKA_KILLS KEEP KGO_TEST_RECORDS KILLS KILL_EVERY LIMIT LINKS LISTEN_HOST LOADS LONG
	MAX_MBS MB MBIT MEMORY_MIB MINUTES MOLDAU_BOOTSTRAP MYSQL_VERSION N NODES OMIT OMIT_SEEDS ONLY ON_S3 OUT
	PAIRS PARTITIONS PARTS PATCH PAUSE PG_VERSION PKG POINTS RACE RAPID_CHECKS RAPID_SEED RECORD RECORDS REST
	RETAINED_MIB RF ROUNDS RUN SCENARIOS SCHEDULES SCRIPTS SECONDS_PER_RUN SEED SEEDS SERVERS SHARES SIDES SINCE
	SIZES SKIP_KAFKA SLIPS SOURCE SPREAD STANDBYS STEPS STEP_SECONDS STOPS SUITES TARGETS TEST TESTS THROTTLE TLS
	TOPICS TRACE UNCAPPED WARMUP WARMUP_LIMIT WORKLOADS WORLDS`)

var (
	makeWord  = regexp.MustCompile(`(\\.|\S)+`)
	plainWord = regexp.MustCompile(`^[\w.,:/=+-]*$`)
)

// givenVariables returns the suite variables that are set, and all on make's command line except
// for the runner's own, as assignments for another such line.
func givenVariables() string {
	names := slices.Clone(suiteVariables)
	for _, word := range makeWord.FindAllString(os.Getenv("MAKEFLAGS"), -1) {
		if name, _, assigns := strings.Cut(word, "="); assigns && name != "FULL" && name != "NAME" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	var assignments []string
	for _, name := range slices.Compact(names) {
		if value, ok := os.LookupEnv(name); ok {
			assignments = append(assignments, name+"="+quoteForMake(value))
		}
	}
	return strings.Join(assignments, " ")
}

// quoteForMake protects a value from the shell, and then from make.
func quoteForMake(value string) string {
	if plainWord.MatchString(value) {
		return value
	}
	return "'" + strings.NewReplacer("'", `'\''`, "$", "$$").Replace(value) + "'"
}

// dropVariables keeps a part of the tests, or another binary, from passing for the commit.
func dropVariables(out io.Writer) {
	for _, name := range suiteVariables {
		if value, ok := os.LookupEnv(name); ok {
			fmt.Fprintf(out, "ignoring %s=%s, because this stage is the same for everyone; make test and make suite take it\n", name, value)
			os.Unsetenv(name)
		}
	}
	os.Unsetenv("MAKEFLAGS")
}
