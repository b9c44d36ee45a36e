package jsonschema

import (
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// matchingMax bounds the time that one validation spends in patterns that are not cheap.
	matchingMax = time.Second
	// patternBytesMax bounds a pattern, and so the recursion of the backtracking engine's parser.
	patternBytesMax = 64 << 10
	// instructionsMax bounds the compiled patterns of a schema: a{1000} alone has 1,000 instructions.
	instructionsMax = 1 << 20
	// cheapInstructions is the size of the largest pattern that is charged in steps and not timed.
	cheapInstructions = 64
	// instructionTimeMax is well above what Go's engine needs for one instruction and one byte.
	instructionTimeMax = 100 * time.Nanosecond
)

var errLongPattern = fmt.Errorf("the pattern has more than %d bytes", patternBytesMax)

// A pattern is a compiled regular expression. Go's engine takes time in proportion to the text times
// the instructions. Lookarounds and backreferences, which it lacks, get a backtracking engine.
type pattern struct {
	linear       *regexp.Regexp
	instructions int             // of linear
	backtracking *regexp2.Regexp // if linear is nil
	program      *program
}

func (p *program) compilePattern(text string) (validator.Regexp, error) {
	if known := p.patterns[text]; known != nil {
		return known, nil
	}
	if len(text) > patternBytesMax {
		return nil, errLongPattern
	}
	if p.instructions > instructionsMax {
		return nil, errLargePatterns
	}
	compiled := &pattern{program: p}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err == nil {
		var ranges int
		compiled.instructions, ranges = sizeOf(tree)
		if p.instructions += compiled.instructions + ranges/4; p.instructions > instructionsMax {
			return nil, errLargePatterns
		}
		compiled.linear, err = regexp.Compile(text)
	} else if compiled.backtracking, err = regexp2.Compile(text, regexp2.RE2); err == nil {
		compiled.backtracking.MatchTimeout = matchingMax
		p.instructions += len(text)
	}
	if err != nil {
		return nil, err
	}
	p.patterns[text] = compiled
	return compiled, nil
}

var errLargePatterns = fmt.Errorf("with their repetitions written out, the schema's patterns have more than %d parts", instructionsMax)

// sizeOf estimates the instructions of a pattern, and counts the ranges of its character classes.
func sizeOf(re *syntax.Regexp) (instructions, ranges int) {
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune), 0
	case syntax.OpCharClass:
		return 1, len(re.Rune) / 2
	}
	for _, sub := range re.Sub {
		i, r := sizeOf(sub)
		instructions, ranges = instructions+i, ranges+r
	}
	return (1 + instructions) * max(1, re.Min, re.Max), ranges
}

func (p *pattern) String() string {
	if p.linear != nil {
		return p.linear.String()
	}
	return p.backtracking.String()
}

// MatchString is for the validator, within program.run.
func (p *pattern) MatchString(s string) bool {
	if p.linear != nil && p.instructions <= cheapInstructions {
		p.program.charge(len(s) * p.instructions / cheapInstructions)
		return p.linear.MatchString(s)
	}
	ok, spent := p.timedMatch(s)
	p.program.chargeMatching(spent, p.String())
	return ok
}

// timedMatch returns the time that it took. If that reaches matchingMax, ok has no meaning.
func (p *pattern) timedMatch(s string) (ok bool, spent time.Duration) {
	start := time.Now()
	if p.linear != nil {
		// What exceeds the most that the match can take is a stall, for which no value is to blame.
		most := time.Duration(len(s)) * time.Duration(p.instructions) * instructionTimeMax
		if most < matchingMax {
			ok = p.linear.MatchString(s)
		} else {
			ok = p.linear.MatchReader(&expiringText{text: strings.NewReader(s), deadline: start.Add(matchingMax)})
		}
		return ok, min(time.Since(start), most)
	}
	ok, err := p.backtracking.MatchString(s)
	if err != nil {
		return false, matchingMax
	}
	return ok, time.Since(start)
}

// An expiringText ends early at a deadline, which is the only way to stop Go's engine.
type expiringText struct {
	text     *strings.Reader
	deadline time.Time
	read     int
}

func (e *expiringText) ReadRune() (rune, int, error) {
	if e.read++; e.read%32 == 0 && time.Now().After(e.deadline) {
		return 0, 0, io.EOF
	}
	return e.text.ReadRune()
}

func (p *program) chargeMatching(spent time.Duration, pattern string) {
	if p.matching += spent; p.matching >= matchingMax {
		panic(overrun{fmt.Errorf("matching the pattern %.200q takes more than %v", pattern, matchingMax)})
	}
}

// checkRegex checks the format "regex". The pattern comes from a payload, so it is only parsed.
func (p *program) checkRegex(v any) error {
	text, _ := v.(string)
	if len(text) > patternBytesMax {
		return errLongPattern
	}
	start := time.Now()
	_, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		_, err = regexp2.Compile(text, regexp2.RE2)
	}
	p.chargeMatching(time.Since(start), text)
	return err
}
