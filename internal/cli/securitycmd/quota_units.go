package securitycmd

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/base/units"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
)

// quotaKind is one thing that can be limited.
type quotaKind struct {
	name, key string // ours and Kafka's
	unit      string // what may follow the number
	ofAddress bool
}

const bytesPerSecond = "B/s"

var quotaKinds = [...]quotaKind{
	{"produce", "producer_byte_rate", bytesPerSecond, false},
	{"fetch", "consumer_byte_rate", bytesPerSecond, false},
	{"request-time", "request_percentage", "%", false},
	{"mutations", "controller_mutation_rate", "/s", false},
	{"connections", "connection_creation_rate", "/s", true},
}

func quotaNames(suffix string) (names []string) {
	for _, k := range quotaKinds {
		names = append(names, k.name+suffix)
	}
	return names
}

func findQuotaKind(name string) (quotaKind, error) {
	for _, k := range quotaKinds {
		if name == k.name || name == k.key {
			return k, nil
		}
	}
	return quotaKind{}, command.Usagef("unknown quota %q; the quotas are %s", name, strings.Join(quotaNames(""), ", "))
}

// parseLimits returns the values of QUOTA=LIMIT arguments by Kafka's names.
func parseLimits(args []string, entity admin.QuotaEntity) (map[string]float64, error) {
	_, byIP := entity["ip"]
	limits := make(map[string]float64)
	for _, arg := range args {
		name, text, _ := strings.Cut(arg, "=")
		kind, err := findQuotaKind(name)
		if err != nil {
			return nil, err
		}
		if _, twice := limits[kind.key]; twice {
			return nil, command.Usagef("%s is given twice", kind.name)
		} else if kind.ofAddress != byIP {
			return nil, command.Usagef("%s: connections are limited by address (--ip), and everything else by --user or --client", arg)
		}
		if limits[kind.key], err = kind.parse(text); err != nil {
			return nil, command.Usagef("%s: %v", arg, err)
		}
	}
	return limits, nil
}

func (k quotaKind) parse(text string) (float64, error) {
	if k.unit == bytesPerSecond {
		var rate command.ByteRate
		err := rate.Set(text)
		return float64(rate), err
	}
	n, err := strconv.ParseFloat(strings.TrimSuffix(text, k.unit), 64)
	if err != nil || !(n > 0) || math.IsInf(n, 0) {
		return 0, errors.New("it must be a number above 0; to lift a limit, use moldau quota rm")
	}
	return n, nil
}

// limitText returns a limit exactly, in a form that quota set accepts.
func limitText(key string, value float64) (name, text string) {
	kind, err := findQuotaKind(key)
	if err != nil {
		kind.name = key
	}
	if kind.unit == bytesPerSecond {
		for _, prefix := range []string{"Gi", "G", "Mi", "M", "Ki", "k"} {
			size, _ := units.ParseBytes("1" + prefix + "B")
			if unit := float64(size); math.Mod(value, unit) == 0 {
				value, kind.unit = value/unit, prefix+kind.unit
				break
			}
		}
	}
	return kind.name, strconv.FormatFloat(value, 'f', -1, 64) + kind.unit
}
