package verify

import (
	"encoding/json"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// canonicalJSON sorts the members of objects, and drops white space and needless zeros.
func canonicalJSON(text string) string {
	if !json.Valid([]byte(text)) {
		return text
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil {
		return text
	}
	return marshal(withCanonicalNumbers(value))
}

func marshal(value any) string {
	text, _ := json.Marshal(value) // callers pass only what JSON can hold
	return string(text)
}

func withCanonicalNumbers(value any) any {
	switch v := value.(type) {
	case json.Number:
		return json.Number(canonicalNumber(string(v)))
	case []any:
		for i := range v {
			v[i] = withCanonicalNumbers(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withCanonicalNumbers(v[name])
		}
	}
	return value
}

// canonicalHstore takes an hstore or a JSON object.
func canonicalHstore(text string) string {
	var entries pgtype.Hstore
	if strings.HasPrefix(text, "{") || entries.Scan(text) != nil {
		return canonicalJSON(text)
	}
	return marshal(map[string]*string(entries))
}

// canonicalPoint takes a point, or a JSON object with x and y.
func canonicalPoint(text string) string {
	x, y, ok := strings.Cut(strings.Trim(text, "()"), ",")
	if strings.HasPrefix(text, "{") {
		var object struct{ X, Y json.Number }
		ok = json.Unmarshal([]byte(text), &object) == nil && object.X != "" && object.Y != ""
		x, y = string(object.X), string(object.Y)
	}
	if !ok {
		return text
	}
	coordinate := canonicalFloat(64)
	return "(" + coordinate(x) + "," + coordinate(y) + ")"
}

// An arraySyntax says how the elements of an array are written.
type arraySyntax struct {
	json  bool // they are JSON, so a string keeps its quotes in a JSON array
	boxes bool // PostgreSQL separates them with semicolons
}

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// form returns the form of an array of PostgreSQL or JSON. It is not safe for concurrent use.
func (s arraySyntax) form(element form) form {
	codecs := pgtype.NewMap()
	return func(text string) string {
		elements, ok := s.split(codecs, text)
		if !ok {
			return text
		}
		texts := make([]string, len(elements))
		for i, e := range elements {
			texts[i] = "NULL"
			if e.Valid && (!s.json || e.String != "null") { // a JSON array has one null for both
				texts[i] = `"` + elementEscapes.Replace(element(e.String)) + `"`
			}
		}
		return "{" + strings.Join(texts, ",") + "}"
	}
}

// split returns the elements of an array of one dimension that starts at 1.
func (s arraySyntax) split(codecs *pgtype.Map, text string) (elements []pgtype.Text, ok bool) {
	if strings.HasPrefix(text, "[") {
		return s.splitJSON(text)
	}
	if s.boxes && !strings.Contains(text, `"`) && text != "{}" {
		for box := range strings.SplitSeq(strings.Trim(text, "{}"), ";") {
			elements = append(elements, pgtype.Text{String: box, Valid: box != "NULL"})
		}
		return elements, true
	}
	var array pgtype.Array[pgtype.Text]
	err := codecs.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(text), &array)
	return array.Elements, err == nil && len(array.Dims) <= 1
}

func (s arraySyntax) splitJSON(text string) (elements []pgtype.Text, ok bool) {
	var members []json.RawMessage
	if json.Unmarshal([]byte(text), &members) != nil {
		return nil, false
	}
	for _, member := range members {
		e := pgtype.Text{String: string(member), Valid: string(member) != "null"}
		if !s.json && member[0] == '"' {
			_ = json.Unmarshal(member, &e.String) // it has been parsed once
		}
		elements = append(elements, e)
	}
	return elements, true
}
