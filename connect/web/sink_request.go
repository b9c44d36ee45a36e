package web

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/connect/converters"
)

const (
	topicVariable = "${topic}"
	keyVariable   = "${key}"
)

// A urlTemplate is a URL in which a record can fill in text, but change neither the server nor the
// structure of the path and query.
type urlTemplate struct {
	server, path, query string // query starts with its question mark
}

func parseURLTemplate(cfg connect.Config) (t urlTemplate, err error) {
	text := cfg["http.api.url"]
	t.server = text
	if i := strings.IndexByte(text, '?'); i >= 0 {
		t.server, t.query = text[:i], text[i:]
	}
	_, rest, _ := strings.Cut(t.server, "://")
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		t.server, t.path = strings.TrimSuffix(t.server, rest[i:]), rest[i:]
	}
	switch err = t.check(); {
	case err != nil:
	case strings.EqualFold(cfg["ssl.enabled"], "true") && !strings.HasPrefix(strings.ToLower(text), "https://"):
		err = errors.New("with ssl.enabled=true it must start with https://")
	case cfg["behavior.on.null.values"] == "delete" && !t.has(keyVariable):
		err = fmt.Errorf("with behavior.on.null.values=delete it must hold %s, or a tombstone would delete the whole resource", keyVariable)
	default:
		return t, nil
	}
	return t, httpsink.Invalid("http.api.url", "%w", err)
}

func (t urlTemplate) check() error {
	path, query := fill(t.path, "/", "/"), fill(t.query, "/", "/")
	if strings.Contains(t.server+path+query, "${") {
		return fmt.Errorf("the only variables are %s and %s, in the path and the query", topicVariable, keyVariable)
	}
	if err := httpsink.CheckURL(t.server + path + query); err != nil {
		return err
	}
	// net/url encodes a path anew if any of it needs escaping, which would turn a key's %2F into a slash.
	if u, _ := url.Parse(t.server + path); u.EscapedPath() != path {
		return errors.New("the path has characters that must be percent-encoded")
	}
	return nil
}

func (t urlTemplate) has(variable string) bool { return strings.Contains(t.path+t.query, variable) }

// expand returns the URL for a record.
func (t urlTemplate) expand(r *connect.Record) (string, error) {
	var key []byte
	if t.has(keyVariable) {
		if r.Key.Value == nil {
			return "", fmt.Errorf("it has no key for %s in http.api.url", keyVariable)
		}
		var err error
		if key, err = asText(r.Key); err != nil {
			return "", fmt.Errorf("its key: %w", err)
		}
	}
	// Servers resolve these to another resource, even if they are percent-encoded.
	for _, v := range [][2]string{{topicVariable, r.Topic}, {keyVariable, string(key)}} {
		if (v[1] == "" || v[1] == "." || v[1] == "..") && strings.Contains(t.path, v[0]) {
			return "", fmt.Errorf("%q cannot stand for %s in a URL's path", v[1], v[0])
		}
	}
	return t.server + fill(t.path+t.query, r.Topic, string(key)), nil
}

// fill replaces the variables. An escaped topic has no dollar sign, and so cannot form the key's.
func fill(text, topic, key string) string {
	escape := func(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
	return strings.ReplaceAll(strings.ReplaceAll(text, topicVariable, escape(topic)), keyVariable, escape(key))
}

// asText returns text and bytes as they are, and other data as JSON.
func asText(d connect.Data) ([]byte, error) {
	switch v := d.Value.(type) {
	case string:
		return []byte(v), nil
	case []byte:
		return v, nil
	}
	return converters.JSON(d)
}

// asLine is asText for a body that the server splits at a separator.
func asLine(separator string) func(connect.Data) ([]byte, error) {
	return func(d connect.Data) ([]byte, error) {
		text, err := asText(d)
		if err == nil && bytes.Contains(bytes.TrimSuffix(text, []byte(separator)), []byte(separator)) {
			err = fmt.Errorf("its value contains the separator %q, so the server would take it for several; set batch.max.size=1 or request.body.format=json", separator)
		}
		return text, err
	}
}

// A bodyFormat says how values form the body of a request.
type bodyFormat struct {
	encode                    func(connect.Data) ([]byte, error)
	prefix, separator, suffix string
	contentType               string
}

func newBodyFormat(cfg connect.Config) (bodyFormat, error) {
	// Settings lose surrounding white space, so a line break needs an escape.
	text := func(name string) string { return strings.ReplaceAll(cfg[name], `\n`, "\n") }
	f := bodyFormat{asText, text("batch.prefix"), text("batch.separator"), text("batch.suffix"), "text/plain; charset=utf-8"}
	batches := cfg.Int("batch.max.size") > 1
	if cfg["request.body.format"] == "string" {
		if batches && f.separator == "" {
			return f, httpsink.Invalid("batch.separator", `it is empty or white space; for a line break, write a backslash and n, in JSON "\\n"`)
		}
		if batches && strings.Contains(f.separator, "\n") {
			f.encode = asLine(f.separator)
		}
		return f, nil
	}
	f.encode, f.contentType = converters.JSON, "application/json"
	switch array := cfg.Bool("batch.json.as.array"); {
	case batches && !array:
		return f, httpsink.Invalid("batch.json.as.array", "it can only be false if batch.max.size is 1")
	case batches && f.separator != ",":
		return f, httpsink.Invalid("batch.separator", "a JSON array needs commas; for another separator, set request.body.format=string")
	case array:
		f.prefix, f.suffix = f.prefix+"[", "]"+f.suffix
	}
	return f, nil
}
