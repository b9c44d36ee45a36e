package settings

import (
	"cmp"
	"strings"
)

// SplitList splits text at commas and trims the spaces around each element. If an element is
// repeated, only its first occurrence is kept; Kafka rejects such a list.
func SplitList(text string) []string {
	if text == "" {
		return nil
	}
	var list []string
	seen := make(map[string]bool)
	for e := range strings.SplitSeq(text, ",") {
		e = strings.TrimSpace(e)
		if !seen[e] {
			seen[e] = true
			list = append(list, e)
		}
	}
	return list
}

// TrimTrailingComma removes one comma that follows the last element of a list or a map.
func TrimTrailingComma(text string) string {
	text = strings.TrimSpace(text)
	return cmp.Or(strings.TrimSuffix(text, ","), text)
}
