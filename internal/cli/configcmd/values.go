package configcmd

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
)

// ParseValues reads configs that are given as NAME=VALUE, and converts their units.
func ParseValues(flag string, args []string) (map[string]*string, error) {
	m := make(map[string]*string)
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok || name == "" {
			return nil, command.Usagef("%s %s: write it as NAME=VALUE", flag, arg)
		}
		if _, twice := m[name]; twice {
			return nil, command.Usagef("%s %s: %s is given twice", flag, arg, name)
		}
		m[name] = &value
	}
	if err := settings.ConvertUnits(m); err != nil {
		return nil, err // not one of usage, like a value that the broker rejects
	}
	return m, nil
}

// sourceWords says where a config comes from, for people.
var sourceWords = map[string]string{
	"DYNAMIC_TOPIC_CONFIG":          "topic",
	"DYNAMIC_BROKER_CONFIG":         "dynamic broker config",
	"DYNAMIC_DEFAULT_BROKER_CONFIG": "dynamic cluster default",
	"STATIC_BROKER_CONFIG":          "static broker config",
	"DEFAULT_CONFIG":                "default",
	"GROUP_CONFIG":                  "group",
	"DYNAMIC_BROKER_LOGGER_CONFIG":  "logger",
	"UNKNOWN":                       "-",
}

// SourceText returns the words that tables use for the source of a config.
func SourceText(source string) string { return cmp.Or(sourceWords[source], source) }

// Millis parses a config in milliseconds. It returns 0 if the value is missing or negative, and
// Forever if it is too large for a Duration.
func Millis(value string) time.Duration {
	ms, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || ms < 0:
		return 0
	case ms > math.MaxInt64/int64(time.Millisecond):
		return Forever
	}
	return time.Duration(ms) * time.Millisecond
}

// Forever stands for a time that is too long for a Duration.
const Forever time.Duration = math.MaxInt64
