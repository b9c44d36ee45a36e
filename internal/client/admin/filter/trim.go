package filter

import (
	"strings"
	"unicode/utf8"
)

// trim implements trim(TEXT) and trim(TEXT, CHARACTERS) in linear time. The language's own searches
// the characters again for each one that it removes.
func trim(args ...any) (any, error) {
	const shortBytes = 64
	text := args[0].(string)
	if len(args) == 1 {
		return strings.TrimSpace(text), nil
	}
	characters := args[1].(string)
	if len(characters) <= shortBytes {
		return strings.Trim(text, characters), nil
	}
	set := make([]uint64, utf8.MaxRune/64+1)
	for _, c := range characters {
		set[c/64] |= 1 << (c % 64)
	}
	return strings.TrimFunc(text, func(c rune) bool { return set[c/64]&(1<<(c%64)) != 0 }), nil
}
