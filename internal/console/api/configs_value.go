package api

import (
	"encoding/json"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/units"
)

// A configValue is the text of a JSON string, number or boolean. A number keeps its digits.
type configValue string

func (v *configValue) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, (*string)(v))
	}
	*v = configValue(data)
	return nil
}

func (configValue) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{
		Description: "A duration or a size may have a unit, as in 7d or 10GB.",
		AnyOf:       []*huma.Schema{{Type: huma.TypeString, Nullable: true}, {Type: huma.TypeNumber}, {Type: huma.TypeBoolean}},
	}
}

// configValues are configs by name, with nil for null.
type configValues map[string]*configValue

// plain returns the values as the Kafka protocol takes them.
func (v configValues) plain() (map[string]*string, error) {
	values := make(map[string]*string, len(v))
	for name, value := range v {
		values[name] = (*string)(value)
	}
	if err := checkConfigLengths(values); err != nil {
		return nil, err
	}
	if err := settings.ConvertUnits(values); err != nil {
		return nil, statusErrorf(http.StatusUnprocessableEntity, "%v", err)
	}
	return values, nil
}

// A quotaLimit is a number, or a string that may have a unit.
type quotaLimit struct{ configValue }

func (quotaLimit) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{
		Description: "A byte rate may be a string with a unit, as in 10MB.",
		AnyOf:       []*huma.Schema{{Type: huma.TypeNumber, Nullable: true}, {Type: huma.TypeString}},
	}
}

// plainLimits returns limits as numbers, with nil for null.
func plainLimits(given map[string]*quotaLimit) (map[string]*float64, error) {
	limits := make(map[string]*float64, len(given))
	for name, limit := range given {
		if limits[name] = nil; limit == nil {
			continue
		}
		text, err := units.OfName(name).Convert(string(limit.configValue))
		if err != nil {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "%s=%.100s: %v", name, limit.configValue, err)
		}
		var number *float64
		if json.Unmarshal([]byte(text), &number) != nil || number == nil {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "%s=%.100s: it must be a number", name, text)
		}
		limits[name] = number
	}
	return limits, nil
}
