//go:build unix

package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
)

type outcome string

const (
	passed   outcome = "passed"
	failed   outcome = "FAILED"
	timedOut outcome = "TIMED OUT"
	stopped  outcome = "stopped" // by -limit or a signal
	notRun   outcome = "not run"
	outdated outcome = "outdated" // passed on another basis
)

// A basis is what a result holds for.
type basis struct {
	Commit    string `json:"commit"`
	Variables string `json:"variables,omitempty"` // on make's command line, such as DURATION=1m
}

type result struct {
	basis
	Outcome outcome `json:"outcome"`
	Seconds float64 `json:"seconds"`
	CPU     float64 `json:"cpu_seconds"` // without processes that nobody waited for, such as Apache Kafka's
}

// currentBasis names HEAD, with a hash of the uncommitted changes to tracked files.
func currentBasis() (basis, error) {
	head, err := exec.Command("git", "rev-parse", "--short=10", "HEAD").Output()
	if err != nil {
		return basis{}, fmt.Errorf("git rev-parse: %w", err)
	}
	changes, err := exec.Command("git", "diff", "HEAD").Output()
	if err != nil {
		return basis{}, fmt.Errorf("git diff: %w", err)
	}
	commit := strings.TrimSpace(string(head))
	if len(changes) > 0 {
		commit += fmt.Sprintf("+%.3x", sha256.Sum256(changes))
	}
	return basis{Commit: commit, Variables: variablesOf(os.Getenv("MAKEFLAGS"))}, nil
}

var makeWord = regexp.MustCompile(`(\\.|\S)+`)

// variablesOf returns the assignments in MAKEFLAGS, except for the runner's own.
func variablesOf(makeflags string) string {
	words := slices.DeleteFunc(makeWord.FindAllString(makeflags, -1), func(word string) bool {
		return !strings.Contains(word, "=") || word[0] == '-' || strings.HasPrefix(word, "FULL=")
	})
	slices.Sort(words)
	return strings.Join(words, " ")
}

func (r *runner) file(p part, extension string) string {
	return filepath.Join(r.dir, p.target+extension)
}

func (r *runner) save(p part, res result) error {
	data, err := json.Marshal(res)
	if err != nil {
		return err
	}
	if err := os.WriteFile(r.file(p, ".tmp"), append(data, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(r.file(p, ".tmp"), r.file(p, ".json"))
}

func (r *runner) load(p part) (result, error) {
	res := result{Outcome: notRun}
	data, err := os.ReadFile(r.file(p, ".json"))
	if errors.Is(err, fs.ErrNotExist) {
		return res, nil
	}
	if err != nil {
		return res, err
	}
	if err := json.Unmarshal(data, &res); err != nil {
		return res, fmt.Errorf("%s is damaged; remove it: %w", r.file(p, ".json"), err)
	}
	if res.Outcome == passed && res.basis != r.basis && !r.keep {
		res.Outcome = outdated
	}
	return res, nil
}

// summarize prints the last result of each part, and fails unless all have passed.
func (r *runner) summarize(out io.Writer, parts []part) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "PART\tKIND\tRESULT\tSECONDS\tCPU\tCOMMIT\tVARIABLES")
	open := 0
	for _, p := range parts {
		res, err := r.load(p)
		if err != nil {
			return err
		}
		if res.Outcome != passed {
			open++
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%.0f\t%.0f\t%s\t%s\n", p.target, p.kind, res.Outcome, res.Seconds, res.CPU, res.Commit, res.Variables)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if open > 0 {
		return fmt.Errorf("%d of %d parts have not passed; the logs are in %s", open, len(parts), r.dir)
	}
	return nil
}
