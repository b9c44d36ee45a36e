package linkcmd

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// patternsFlag is a list of regular expressions, which grows each time the flag is given. It implements pflag.Value.
type patternsFlag struct {
	patterns *[]string
	// mayBeEmpty lets an empty value stand for no pattern. Elsewhere it may come from an unset shell
	// variable, and no pattern would select everything.
	mayBeEmpty bool
}

func (f *patternsFlag) Set(text string) error {
	patterns := splitPatterns(text)
	if len(patterns) == 0 && !f.mayBeEmpty {
		return errors.New("it is empty; the pattern .* matches every name")
	}
	if _, err := (linkapi.Filter{Include: patterns}).Compile(); err != nil {
		return err
	}
	*f.patterns = append(*f.patterns, patterns...)
	return nil
}

func (f *patternsFlag) String() string { return strings.Join(*f.patterns, ",") }
func (f *patternsFlag) Type() string   { return "patterns" }

// patternToken matches an escaped character, a character class, a count of repetitions, or one character.
var patternToken = regexp.MustCompile(`(?s)\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]|\{\d*,\d*\}|.`)

// splitPatterns splits text at the commas that are not part of a regular expression's syntax, and not in a group.
func splitPatterns(text string) []string {
	patterns := []string{""}
	depth := 0
	for _, token := range patternToken.FindAllString(text, -1) {
		switch {
		case token == "(" || token == "{":
			depth++
		case token == ")" || token == "}":
			depth = max(0, depth-1)
		case token == "," && depth == 0:
			patterns = append(patterns, "")
			continue
		}
		patterns[len(patterns)-1] += token
	}
	for i := range patterns {
		patterns[i] = strings.TrimSpace(patterns[i])
	}
	return slices.DeleteFunc(patterns, func(pattern string) bool { return pattern == "" })
}

// shellPattern matches a pattern that is made of a name's characters and has a star which repeats one of them.
var shellPattern = regexp.MustCompile(`^[\w.:*-]*[\w:-]\*[\w.:*-]*$`)
