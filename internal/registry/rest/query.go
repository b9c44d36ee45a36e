package rest

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/registry/state"
)

var truthValues = []string{"true", "false"}

// parameters has the values of each query parameter of the API, or nil if it takes any. A route ignores
// those of other routes, because clients send one set with all requests of a call.
var parameters = map[string][]string{
	"aliases": truthValues, "defaultToGlobal": truthValues, "deleted": truthValues, "deletedAsNegative": truthValues,
	"deletedOnly": truthValues, "fetchMaxId": truthValues, "force": truthValues, "latestOnly": truthValues,
	"normalize": truthValues, "permanent": truthValues, "recursive": truthValues, "verbose": truthValues,

	"format":          {"default", "resolved", "serialized"},
	"referenceFormat": {"default", "qualified"},

	"contextPrefix": nil, "findTags": nil, "key": nil, "limit": nil, "offset": nil, "ruleType": nil,
	"subject": nil, "subjectPrefix": nil, "value": nil,

	"resourceType": {}, // Confluent's, for associations
}

// checkQuery returns an error for a parameter that asks for something and would be ignored. Proxies and
// clients add their own, so an unknown one is an error only where to ignore it could destroy something,
// or if it is a known one in another spelling.
func checkQuery(method string, query url.Values) error {
	destructive := method == http.MethodDelete || method == http.MethodPut
	for _, name := range slices.Sorted(maps.Keys(query)) {
		allowed, known := parameters[name]
		for _, value := range query[name] {
			switch lower := strings.ToLower(value); {
			case value == "":
			case !known && lower != "false" && (destructive || isMisspelled(name)), allowed != nil && len(allowed) == 0:
				return state.BadRequest.Errorf("this registry has no parameter %.100q; check its spelling, or remove it", name)
			case allowed != nil && !slices.Contains(allowed, lower):
				return state.BadRequest.Errorf("the parameter %s cannot be %.100q; use one of %s", name, value, strings.Join(allowed, ", "))
			}
		}
	}
	if len(query["key"]) != len(query["value"]) {
		return state.BadRequest.Errorf("each parameter key needs a parameter value")
	}
	return nil
}

func isMisspelled(name string) bool {
	plain := strings.ReplaceAll(name, "_", "")
	for known := range parameters {
		if strings.EqualFold(plain, known) {
			return true
		}
	}
	return false
}
