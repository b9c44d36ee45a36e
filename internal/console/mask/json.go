package mask

import (
	"encoding/base64"
	"net/url"
	"strings"
	"unicode"

	"github.com/moldau/moldau/internal/schema/jsontree"
)

const (
	nestingMax = 200
	// layersMax is how often JSON may be inside a string of JSON. Each layer is parsed once more.
	layersMax = 4
)

// parseJSON rejects a repeated key: the tree would have only one of the values, and text in which
// nothing is found is shown as it is.
func parseJSON(text string) (*jsontree.Value, bool) {
	v, err := jsontree.Parse(text, jsontree.Options{NestingMax: nestingMax, UniqueKeys: true})
	return v, err == nil
}

// maskTree replaces what is selected at and below v, and reports whether there was any. layer counts
// the strings that v is inside of.
func maskTree(v *jsontree.Value, at place, layer int) (changed bool) {
	switch {
	case at.selected:
		*v = jsontree.Value{Kind: jsontree.String, Key: v.Key, Text: Text}
		return true
	case v.Kind == jsontree.String:
		v.Text, changed = maskText(v.Text, at, layer+1)
	case v.Kind == jsontree.Array && len(v.Items) == 2: // it may be a name and a value
		changed = maskTree(&v.Items[1], at.namedBy(&v.Items[0]), layer)
		changed = maskTree(&v.Items[0], at, layer) || changed
	case v.Kind == jsontree.Array:
		for i := range v.Items {
			changed = maskTree(&v.Items[i], at, layer) || changed
		}
	case v.Kind == jsontree.Object:
		ofValue := valuePlace(v, at)
		for i := range v.Items {
			member, above := &v.Items[i], at
			if carriesValue(member.Key) {
				above = ofValue
			}
			changed = maskTree(member, above.below(member.Key), layer) || changed
		}
	}
	return changed
}

// maskText masks the JSON in a text. Other text is replaced whole if it seems to have a selected field.
func maskText(text string, at place, layer int) (_ string, changed bool) {
	start := strings.TrimLeft(text, " \t\r\n\ufeff")
	if start != "" && strings.IndexByte(`{["`, start[0]) >= 0 {
		if layer > layersMax {
			return Text, true
		}
		if v, ok := parseJSON(text); ok && maskTree(v, at, layer) {
			return string(v.Append(nil)), true
		} else if ok {
			return text, false
		}
	}
	if labelsField(text, at) || mayEscapeName(text) || encodesField(text, at, layer) {
		return Text, true
	}
	return text, false
}

// labelsField reports whether a selected name comes before a colon, an equals sign or a bracket, or
// starts a tag, as in JSON that was cut off, a log line, a URL, SQL or XML.
func labelsField(text string, at place) bool {
	inName := func(r rune) bool {
		return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) || strings.ContainsRune("_-.", r)
	}
	ends := ":=<>({"
	if strings.Contains(text, "(") && strings.Contains(strings.ToLower(text), "values") { // the columns of an INSERT
		ends += ",)"
	}
	if unescaped, err := url.PathUnescape(text); err == nil {
		text = unescaped
	}
	for !at.selected {
		end := strings.IndexAny(text, ends)
		if end < 0 {
			return false
		}
		before := strings.TrimRight(text[:end], " \t\r\n\"'`\\]")
		if word := before[len(strings.TrimRightFunc(before, inName)):]; word != "" {
			at = at.below(word)
			if quoted := before[strings.LastIndexAny(before, `"'`)+1:]; quoted != word { // it may have spaces
				at = at.below(quoted)
			}
		}
		opensTag := text[end] == '<'
		if text = text[end+1:]; opensTag {
			at = at.below(text[:len(text)-len(strings.TrimLeftFunc(text, inName))])
		}
	}
	return true
}

// mayEscapeName reports whether text may be damaged JSON with a name that labelsField cannot read.
func mayEscapeName(text string) bool {
	return strings.Contains(text, `\u`) && strings.Contains(text, `"`)
}

// encodesField reports whether text is the base64 of JSON with a selected field, as a field of bytes can be.
func encodesField(text string, at place, layer int) bool {
	if len(text) < 2 {
		return false
	}
	switch text[:2] {
	case "ey", "ew", "W3", "Ww", "Wy", "W1": // a bracket, and then a quote, white space or a bracket
	default:
		return false
	}
	if layer > layersMax {
		return true
	}
	standard := strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(text)
	decoded, _ := base64.RawStdEncoding.DecodeString(standard) // what precedes an error counts too
	_, changed := maskText(string(decoded), at, layer+1)
	return changed
}
