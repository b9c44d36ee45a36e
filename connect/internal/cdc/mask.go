package cdc

import (
	"encoding/hex"
	"hash"
	"strings"
)

// A Mask hides or shortens the values of a column, though not in the key. NULL stays null.
type Mask struct {
	// Hash, if not nil, replaces a value with the digest of Salt and the value.
	Hash func() hash.Hash
	Salt string
	// Truncate keeps the first Length characters or bytes. Without it or Hash, a value becomes
	// Length asterisks.
	Truncate bool
	Length   int
}

// hides reports whether a mask, which may be nil, replaces values. Their column is then text.
func (m *Mask) hides() bool { return m != nil && !m.Truncate }

// apply masks a value of a field. Truncation leaves all but plain strings and bytes alone.
func (m *Mask) apply(value any, of *Mapping) any {
	text, isText := value.(string)
	raw, isBytes := value.([]byte)
	switch {
	case m.Hash != nil:
		digest := m.Hash()
		digest.Write([]byte(m.Salt + text))
		text = hex.EncodeToString(digest.Sum(nil))
		if of.Characters > 0 {
			return firstCharacters(text, of.Characters)
		}
		return text
	case !m.Truncate:
		return strings.Repeat("*", m.Length)
	case isText && of.Schema.Name == "" && !of.Numeric:
		return firstCharacters(text, m.Length)
	case isBytes && of.Schema.Name == "":
		return raw[:min(len(raw), m.Length)]
	}
	return value
}

func firstCharacters(text string, n int) string {
	for i := range text {
		if n == 0 {
			return text[:i]
		}
		n--
	}
	return text
}
