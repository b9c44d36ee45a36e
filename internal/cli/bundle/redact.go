package bundle

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"

	"github.com/moldau/moldau/internal/base/redact"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

var jsonString = regexp.MustCompile(`"(?:\\.|[^"\\])*"`)

// redactedJSON encodes a value with redact.Message applied to its strings, since findings and statuses
// repeat the errors of nodes.
func redactedJSON(value any) ([]byte, error) {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return nil, err
	}
	return jsonString.ReplaceAllFunc(append(data, '\n'), func(token []byte) []byte {
		if !bytes.ContainsAny(token, `\:(`) { // as in most names
			return token
		}
		var text string
		_ = json.Unmarshal(token, &text) // it has just been encoded
		token, _ = json.Marshal(redact.Message(text))
		return token
	}), nil
}

// redactSettings masks texts that look like secrets, although the broker does not call them sensitive.
func redactSettings(settings []debugapi.Setting) []debugapi.Setting {
	for i, s := range settings {
		if s.Value != nil && !slices.Contains([]string{"BOOLEAN", "SHORT", "INT", "LONG", "DOUBLE"}, s.Type) {
			settings[i].Value = new(plugins.MaskUnknown(s.Name, *s.Value))
		}
	}
	return settings
}

var (
	// plainSetting matches the settings of connectors that hold names, classes, modes and amounts.
	plainSetting = regexp.MustCompile(`^(name|transforms|predicates|topics\.regex|topic\.prefix|errors\.tolerance)$|` +
		`(^|\.)(class|converter|type|mode|format|topics?|tables?|host|hostname|port|dbname|region|servers|protocol|mechanism|` +
		`(topic|slot|publication|plugin|bucket)\.name|(in|ex)clude\.list|max|ms|size|bytes|records|rows|retries|partitions|factor)$`)
	// plainValue matches what such a setting holds, and no statement, document or connection string.
	plainValue = regexp.MustCompile(`^[\pL\pN_.,:*$|(){}\[\]\\^+ -]*$`)
	// urlValue matches a value that is one URL, of which redact.URLs keeps the host.
	urlValue = regexp.MustCompile(`^(jdbc:)?[a-z0-9+]+://[^\s"]*$`)
)

// connectorValue keeps only what is known to be harmless. A plugin can call its secret anything, and a
// query or a transform can hold the values of records.
func connectorValue(name, value string) string {
	value = plugins.MaskUnknown(name, value)
	switch {
	case value == "", value == "true", value == "false", plainSetting.MatchString(name) && plainValue.MatchString(value):
		return value
	case urlValue.MatchString(value):
		return redact.URLs(value)
	}
	return redact.Mask
}

// exceptionClass matches the start of a trace of Kafka's worker.
var exceptionClass = regexp.MustCompile(`^(?:[a-z]\w*\.)+[A-Z]\w*(?:Exception|Error): `)

// A trace is a text from a connector. Databases quote rows in their errors, in any form, so decoding keeps
// only that there is one, and the class of a Java exception.
type trace string

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *trace) UnmarshalText(text []byte) error {
	if len(text) > 0 {
		*t = trace(exceptionClass.Find(text)) + redact.Mask
	}
	return nil
}
