package types

import "github.com/moldau/moldau/connect"

// Settings choose between the mappings.
var Settings = connect.Settings{
	{Name: "decimal.handling.mode", Default: "precise", OneOf: []string{"precise", "double", "string"}, Doc: "The form of `DECIMAL`."},
	{Name: "bigint.unsigned.handling.mode", Default: "long", OneOf: []string{"long", "precise"},
		Doc: "The form of `BIGINT UNSIGNED`: a signed number of 64 bits, or a decimal, which holds every value."},
	{Name: "time.precision.mode", Default: "adaptive_time_microseconds", OneOf: []string{"adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds", "structured"},
		Doc: "The form of dates and times. `connect` uses Connect's logical types, and drops microseconds."},
	{Name: "enable.time.adjuster", Type: connect.SettingBoolean, Default: "false", Doc: "Move dates of the years 0 to 99 to the years 1970 to 2069."},
	{Name: "binary.handling.mode", Default: "bytes", OneOf: []string{"bytes", "base64", "base64-url-safe", "hex"}, Doc: "The form of `BINARY`, `VARBINARY` and `BLOB`."},
	{Name: "lossy.conversion.handling.mode", Default: "fail", OneOf: []string{"fail", "warn"},
		Doc: "Whether a value that its field cannot hold, such as the date `0000-00-00`, fails the task, or is logged and written as Debezium writes it."},
}

// Options hold the values of Settings.
type Options struct {
	decimalMode, unsignedMode, timeMode, binaryMode string
	adjustYears                                     bool
}

// Load returns the options of a parsed config.
func Load(cfg connect.Config) Options {
	return Options{
		decimalMode:  cfg["decimal.handling.mode"],
		unsignedMode: cfg["bigint.unsigned.handling.mode"],
		timeMode:     cfg["time.precision.mode"],
		binaryMode:   cfg["binary.handling.mode"],
		adjustYears:  cfg.Bool("enable.time.adjuster"),
	}
}
