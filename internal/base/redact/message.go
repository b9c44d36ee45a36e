package redact

import (
	"regexp"
	"strings"
)

var (
	// foreignTail matches where a message goes on, to its end, with text that others chose: what a record
	// violates, a client's reason for a rebalance, and the body of an HTTP response.
	foreignTail = regexp.MustCompile(`(?s)(\brecord \d+: |client reason: |\b[45]\d\d [A-Z][A-Za-z -]+: ).*`)
	// quoted matches a quoted text or a list of them, which may be cut off, and the word before it.
	quoted = regexp.MustCompile(`(?s)([A-Za-z]+:? )?"(?:\\.|[^"])*(?:", "(?:\\.|[^"])*)*"?`)
	// nameWord matches the words after which a quoted text is a name, a URL, or another node's message.
	nameWord = regexp.MustCompile(`^(topic|group|queue|link|connector|subject|table|listener|member|client|application|transaction|node:|Get|Head|Post|Put|Delete) "`)
	// frameArguments matches the arguments in a stack trace, which are words of memory.
	frameArguments = regexp.MustCompile(`\(\{*0x[^()]*\)`)

	anyURL = regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://[^\s"]*`)
	// nextURL matches the start of a later element in a list of URLs.
	nextURL = regexp.MustCompile(`,[A-Za-z][\w+.-]*://`)
)

// Message masks the places where a log message or an error quotes data, and applies URLs. Messages must
// format values from outside with %q for this to find them.
func Message(text string) string {
	text = foreignTail.ReplaceAllString(text, "${1}"+Mask)
	text = quoted.ReplaceAllStringFunc(text, func(match string) string {
		if nameWord.MatchString(match) {
			return match
		}
		word, _, _ := strings.Cut(match, `"`)
		return word + `"` + Mask + `"`
	})
	return URLs(frameArguments.ReplaceAllString(text, "(...)"))
}

// URLs keeps only the scheme and the host of each URL in a text, because a token can be in any other
// part. The path of a bucket or a file is kept too.
func URLs(text string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	return anyURL.ReplaceAllStringFunc(text, func(list string) string {
		var out strings.Builder
		start := 0
		for _, next := range nextURL.FindAllStringIndex(list, -1) {
			out.WriteString(maskURL(list[start:next[0]]) + ",")
			start = next[0] + 1
		}
		return out.String() + maskURL(list[start:])
	})
}

func maskURL(text string) string {
	scheme, rest, _ := strings.Cut(text, "://")
	place := strings.TrimRight(rest, ",;:.)")
	punctuation := rest[len(place):]
	ends := "/?#;"
	if scheme == "s3" || scheme == "file" {
		ends = "?#;"
	}
	if at := strings.LastIndexByte(place, '@'); at >= 0 {
		if strings.ContainsAny(place[:at], "/?#;") { // either side may be part of a password
			return scheme + "://" + Mask + punctuation
		}
		place = Mask + place[at:]
	}
	if end := strings.IndexAny(place, ends); end >= 0 && end < len(place)-1 {
		place = place[:end+1] + Mask
	}
	return scheme + "://" + place + punctuation
}
