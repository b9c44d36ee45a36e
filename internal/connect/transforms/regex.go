package transforms

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

const regexLimits = " It has Java's syntax, without lookaround, backreferences and possessive quantifiers."

// compileJavaRegex compiles an expression in Java's syntax twice: to find its first match, and to
// match a whole text.
func compileJavaRegex(java string) (first, whole *regexp.Regexp, err error) {
	translated, err := translateRegex(java)
	if err != nil {
		return nil, nil, err
	}
	if first, err = regexp.Compile(translated); err != nil {
		return nil, nil, fmt.Errorf("the regular expression is invalid or not supported: %w", err)
	}
	whole, err = regexp.Compile(`\A(?:` + translated + `)\z`)
	return first, whole, err
}

// unsupportedSyntax has the constructs that Go's engine lacks or would read differently, and that
// occur outside of character classes.
var unsupportedSyntax = []struct {
	start *regexp.Regexp
	what  string
}{
	{regexp.MustCompile(`^\(\?<?[=!]`), "lookahead and lookbehind are not supported; to exclude topics, use the predicate TopicNameMatches with negate=true"},
	{regexp.MustCompile(`^(\(\?>|[*+?}]\+)`), "atomic groups and possessive quantifiers are not supported; use plain ones"},
	{regexp.MustCompile(`^\(\?[a-z-]*[Uudx]`), "of the flags, only i, m and s are supported"},
}

// posixClasses has the classes that Java spells \p{Alpha} and Go [:alpha:].
var posixClasses = regexp.MustCompile(`^\\([pP])\{(Lower|Upper|ASCII|Alpha|Digit|Alnum|Punct|Graph|Print|Blank|Cntrl|XDigit|Space)\}`)

func translateRegex(java string) (string, error) {
	var out strings.Builder
	classAt := -1 // where the members of the open character class start
	for i := 0; i < len(java); {
		rest, inClass := java[i:], classAt >= 0
		text, size := rest[:1], 1
		switch {
		case rest[0] == '\\' && len(rest) > 1:
			if rest[1] == 'k' || rest[1] >= '1' && rest[1] <= '9' {
				return "", errors.New("backreferences are not supported")
			}
			text, size = translateEscape(rest, inClass)
		case inClass && (rest[0] == '[' || strings.HasPrefix(rest, "&&")):
			return "", errors.New(`nested character classes and && are not supported; list the characters in one class, and write a bracket as \[`)
		case inClass && rest[0] == ']' && i > classAt:
			classAt = -1
		case !inClass && rest[0] == '[':
			classAt = len(java) - len(strings.TrimPrefix(rest[1:], "^"))
		case !inClass:
			for _, u := range unsupportedSyntax {
				if u.start.MatchString(rest) {
					return "", errors.New(u.what)
				}
			}
		}
		out.WriteString(text)
		i += size
	}
	return out.String(), nil
}

// translateEscape translates the escape sequence that rest starts with, and returns its length.
func translateEscape(rest string, inClass bool) (string, int) {
	if m := posixClasses.FindStringSubmatch(rest); m != nil {
		class := strings.ToLower(m[2])
		if m[1] == "P" {
			class = "^" + class
		}
		if inClass {
			return "[:" + class + ":]", len(m[0])
		}
		return "[[:" + class + ":]]", len(m[0])
	}
	switch end := strings.IndexByte(rest, '}'); {
	case rest[1] == 'Q':
		quoted, after, _ := strings.Cut(rest[2:], `\E`)
		return strings.ReplaceAll(regexp.QuoteMeta(quoted), "-", `\-`), len(rest) - len(after)
	case rest[1] == 'u' && len(rest) >= 6:
		return `\x{` + rest[2:6] + `}`, 6
	case rest[1] == 'Z':
		return `\z`, 2
	case end > 2 && rest[2] == '{' && strings.Contains("pPx", rest[1:2]):
		return rest[:end+1], end + 1
	}
	return rest[:2], 2
}

// translateReplacement turns a replacement in Java's syntax into a template for Regexp.Expand.
func translateReplacement(java string, re *regexp.Regexp) (string, error) {
	var out strings.Builder
	for rest := java; rest != ""; {
		c := rest[:1]
		rest = rest[1:]
		switch {
		case c == `\` && rest == "":
			return "", errors.New(`it ends with a backslash`)
		case c == `\`:
			c, rest = strings.ReplaceAll(rest[:1], "$", "$$"), rest[1:]
		case c == "$":
			group, size := groupReference(rest, re)
			if group < 0 || group > re.NumSubexp() {
				return "", fmt.Errorf(`"$%s" names no group of the regular expression, which has %d; write a dollar sign as \$`, rest[:size], re.NumSubexp())
			}
			c, rest = "${"+strconv.Itoa(group)+"}", rest[size:]
		}
		out.WriteString(c)
	}
	return out.String(), nil
}

// groupReference reads what follows a dollar sign. A number takes further digits for as long as they
// name a group, so with one group, $12 is that group and a 2.
func groupReference(text string, re *regexp.Regexp) (group, size int) {
	if end := strings.IndexByte(text, '}'); end > 0 && text[0] == '{' {
		return re.SubexpIndex(text[1:end]), end + 1
	}
	for ; size < len(text) && isDigit(text[size]); size++ {
		next := group*10 + int(text[size]-'0')
		if size > 0 && next > re.NumSubexp() {
			break
		}
		group = next
	}
	if size == 0 {
		return -1, 0
	}
	return group, size
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }
