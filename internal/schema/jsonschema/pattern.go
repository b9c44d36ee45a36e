package jsonschema

import (
	"fmt"
	"regexp"
	"time"

	"github.com/dlclark/regexp2"
	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// backtrackingMax bounds the time that one validation spends in patterns that Go's regexp lacks.
	backtrackingMax = time.Second
	// patternBytesMax bounds a pattern, and so the recursion of the backtracking engine's parser.
	patternBytesMax = 64 << 10
)

// compilePattern prefers Go's regexp, which takes linear time. Patterns with lookarounds or
// backreferences, which JSON Schema allows, get a backtracking engine with a time limit.
func (p *program) compilePattern(pattern string) (validator.Regexp, error) {
	if len(pattern) > patternBytesMax {
		return nil, fmt.Errorf("the pattern has more than %d bytes", patternBytesMax)
	}
	if re, err := regexp.Compile(pattern); err == nil {
		return re, nil
	}
	re, err := regexp2.Compile(pattern, regexp2.RE2)
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = backtrackingMax
	return &backtrackingPattern{re, p}, nil
}

type backtrackingPattern struct {
	re      *regexp2.Regexp
	program *program
}

func (b *backtrackingPattern) String() string { return b.re.String() }

// MatchString is for the validator, within program.run.
func (b *backtrackingPattern) MatchString(s string) bool {
	ok, spent := matches(b, s)
	if b.program.backtracking += spent; b.program.backtracking >= backtrackingMax {
		panic(overrun{fmt.Errorf("matching the pattern %.200q takes more than %v", b, backtrackingMax)})
	}
	return ok
}

// matches is MatchString for use outside of a validation. It returns the time spent backtracking.
func matches(re validator.Regexp, s string) (bool, time.Duration) {
	b, backtracks := re.(*backtrackingPattern)
	if !backtracks {
		return re.MatchString(s), 0
	}
	start := time.Now()
	ok, err := b.re.MatchString(s)
	if err != nil {
		return false, backtrackingMax
	}
	return ok, time.Since(start)
}
