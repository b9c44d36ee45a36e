package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
)

// secretMask is what Moldau's worker shows for a secret. Apache Kafka's shows the secret.
const secretMask = "********"

// plainSettings are those that the read-only mode and masked callers see. A list of what is secret would
// miss the passwords in URLs, and the settings of plugins that nobody here has heard of.
var plainSettings = []string{
	"name", "connector.class", "task.class", "tasks.max", "topics", "topics.regex", "topic", "kafka.topic", "topic.prefix",
	"key.converter", "value.converter", "header.converter", "key.converter.schemas.enable", "value.converter.schemas.enable",
	"transforms", "predicates", "errors.tolerance", "errors.deadletterqueue.topic.name",
}

func isPlainSetting(name string) bool {
	parts := strings.Split(name, ".")
	return slices.Contains(plainSettings, name) || len(parts) == 3 && (parts[0] == "transforms" || parts[0] == "predicates") && parts[2] == "type"
}

// maskConnectorConfigs masks the values of settings in a successful response of Connect to a route.
func maskConnectorConfigs(template string, body []byte) ([]byte, error) {
	var doc any
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if err := decoder.Decode(&doc); err != nil {
		return nil, statusErrorf(http.StatusBadGateway, "Connect's response is not JSON")
	}
	switch template {
	case "/connectors", "/connectors/{name}", "/connectors/{name}/tasks":
		maskConfigs(doc, false)
	case "/connectors/{name}/config":
		maskConfigs(doc, true)
	default:
		return body, nil
	}
	return json.Marshal(doc)
}

// maskConfigs masks the strings of every object that is named config, and of v if isConfig is set.
func maskConfigs(v any, isConfig bool) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			maskConfigs(element, false)
		}
	case map[string]any:
		for name, value := range v {
			if text, ok := value.(string); ok && isConfig && text != "" && !isPlainSetting(name) {
				v[name] = secretMask
			}
			maskConfigs(value, name == "config")
		}
	}
}
