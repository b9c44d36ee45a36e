package filesink

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink/layout"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/connect/format"
)

// Settings are those that all file sinks have.
var Settings = slices.Concat(connect.Settings{
	{Name: "format.class", Default: "AvroFormat", Check: CheckFormat,
		Doc: "`ParquetFormat`, `AvroFormat`, `JsonFormat`, `ByteArrayFormat` or `StringFormat`, with or without a Java package."},
	{Name: "parquet.codec", Default: "snappy", OneOf: format.ParquetCodecs, Doc: "The compression of Parquet files."},
	{Name: "avro.codec", Default: "null", OneOf: format.AvroCodecs, Doc: "The compression of Avro files."},
	{Name: typesSetting, Default: autoTypes, OneOf: []string{autoTypes, logicalTypes, plainTypes},
		Doc: "Whether Debezium's dates, times, decimals, UUIDs and JSON get the logical types of Parquet and Avro, or stay numbers and text. " +
			"`auto` is `logical`, except in a directory that has files with plain types."},
	SeparatorSetting,
	{Name: "flush.size", Type: connect.SettingInt, Required: true, Check: connect.AtLeast(1), Doc: "A partition's files are written when they have this many records."},
	{Name: "rotate.size.bytes", Type: connect.SettingInt, Default: "268435456", Check: connect.AtLeast(1), Doc: "They are also written at this size, before compression."},
	{Name: "rotate.interval.ms", Type: connect.SettingLong, Default: "-1", Doc: "If positive, they are also written when a record's time is this much later than that of their first."},
	{Name: "rotate.schedule.interval.ms", Type: connect.SettingLong, Default: "-1", Doc: "If positive, they are also written at each multiple of this on the clock."},
	{Name: "buffer.size.bytes", Type: connect.SettingLong, Default: "1073741824", Check: connect.AtLeast(1),
		Doc: "What a task may buffer in the directory for temporary files. Beyond it, the largest files are written early."},
	{Name: "behavior.on.null.values", Default: "fail", OneOf: []string{"fail", "ignore", "write"},
		Doc: "Whether a tombstone is handled as `errors.tolerance` says, is skipped, or is written as the line `null` of `JsonFormat`."},
	{Name: "store.kafka.keys", Type: connect.SettingBoolean, Default: "false", Doc: "Write the keys to a file `NAME.keys.EXTENSION` beside each file."},
	{Name: "keys.format.class", Default: "AvroFormat", Check: CheckFormat, Doc: "The format of that file."},
	{Name: "store.kafka.headers", Type: connect.SettingBoolean, Default: "false", Doc: "Write the headers to a file `NAME.headers.EXTENSION` beside each file."},
	{Name: "headers.format.class", Default: "AvroFormat", Check: CheckFormat, Doc: "The format of that file."},
}, layout.Settings)

// SeparatorSetting is read by [Separator].
var SeparatorSetting = connect.Setting{Name: "format.bytearray.separator", Default: `\n`,
	Doc: "What follows each record of `ByteArrayFormat` and `StringFormat`. Escapes such as `\\n` and `\\u0000` are understood."}

// Separator returns the setting without its escapes.
func Separator(cfg connect.Config) string {
	text := cfg[SeparatorSetting.Name]
	if unescaped, err := strconv.Unquote(`"` + text + `"`); err == nil {
		text = unescaped
	}
	return cmp.Or(text, "\n")
}

// CheckFormat checks the name of a format's class.
func CheckFormat(class string) error {
	if _, ok := format.OfClass(class); !ok {
		return fmt.Errorf("%q is not supported; use ParquetFormat, AvroFormat, JsonFormat, ByteArrayFormat or StringFormat", class)
	}
	return nil
}

// UnsupportedNames lists the settings of Confluent's sinks and sources that change how files are named.
var UnsupportedNames = []httpsink.Unsupported{
	{Name: "directory.delim", Harmless: []string{"/"}, Advice: "paths are separated by slashes"},
	{Name: "file.delim", Harmless: []string{"+"}, Advice: "files are named TOPIC+PARTITION+OFFSET"},
	{Name: "format.bytearray.extension", Harmless: []string{".bin"}, Advice: "the extension follows from the format"},
}

// Unsupported lists the settings of Confluent's storage sinks that do more than tune.
var Unsupported = slices.Concat(UnsupportedNames, []httpsink.Unsupported{
	{Name: "schema.compatibility", Harmless: []string{"NONE"}, Advice: "each change of schema starts a new file, and records keep their own schema"},
	{Name: "json.decimal.format", Harmless: []string{"NUMERIC"}, Advice: "decimals are written as numbers"},
	{Name: "hive.integration", Harmless: []string{"false"}, Advice: "declare an external table over the topic's directory"},
	{Name: "enhanced.avro.schema.support", Harmless: []string{"false"}, Advice: "enums and unions are written as their Connect types"},
	{Name: "allow.optional.map.keys", Harmless: []string{"false"}, Advice: "the keys of a map cannot be null"},
	{Name: "tombstone.encoded.partition", Advice: "a tombstone is written in line with the other records"},
	{Name: "report.null.values.to.dlq", Harmless: []string{"false"}, Advice: "for dead letters, set behavior.on.null.values=fail and errors.tolerance=all"},
})

// Tuning lists the settings of Confluent's storage connectors that change nothing in the files here.
var Tuning = []string{"locale", "storage.class", "schema.generator.class", "schemas.cache.config", "schema.cache.size", "retry.backoff.ms", "shutdown.timeout.ms"}

// A Config is what a sink makes of its settings.
type Config struct {
	// LastOffsets puts the offset of a file's last record in its name too.
	LastOffsets bool

	layout   *layout.Layout
	stateDir string
	parts    []part // the value is last
	onNull   string
	types    string

	maxRecords            int
	maxBytes, bufferBytes int64
	interval, schedule    time.Duration // not positive if unset
}

// A part is the value, the key or the headers of records, each of which has files of its own.
type part struct {
	name   string
	suffix string // of its files
	format format.Format
	of     func(*connect.Record) connect.Data
}

// Configure checks a config that has been parsed with [Settings]. lineCodec compresses files of lines.
func Configure(c *connect.Connector, lineCodec string) (*Config, error) {
	cfg := c.Config
	l, err := layout.New(cfg)
	if err != nil {
		return nil, err
	}
	config := &Config{
		layout: l, stateDir: path.Join(l.Root, layout.StateDir, layout.Escape(c.Name)), onNull: cfg["behavior.on.null.values"],
		maxRecords: cfg.Int("flush.size"), maxBytes: cfg.Int64("rotate.size.bytes"), bufferBytes: cfg.Int64("buffer.size.bytes"),
		types: cfg[typesSetting], interval: cfg.Millis("rotate.interval.ms"), schedule: cfg.Millis("rotate.schedule.interval.ms"),
	}
	add := func(name, infix, setting string, of func(*connect.Record) connect.Data) format.Kind {
		kind, _ := format.OfClass(cmp.Or(cfg[setting], "AvroFormat"))
		f := format.Format{Kind: kind, Codec: cmp.Or(map[format.Kind]string{format.Avro: cfg["avro.codec"], format.Parquet: cfg["parquet.codec"]}[kind], lineCodec), Separator: Separator(cfg)}
		config.parts = append(config.parts, part{name, infix + f.Extension(), f, of})
		return kind
	}
	if cfg.Bool("store.kafka.keys") {
		add("key", ".keys", "keys.format.class", func(r *connect.Record) connect.Data { return r.Key })
	}
	if cfg.Bool("store.kafka.headers") {
		if kind := add("headers", ".headers", "headers.format.class", packHeaders); kind == format.Bytes || kind == format.Text {
			err = httpsink.Invalid("headers.format.class", "headers need AvroFormat, JsonFormat or ParquetFormat")
		}
	}
	if add("value", "", "format.class", func(r *connect.Record) connect.Data { return r.Value }) != format.JSON && config.onNull == "write" {
		err = errors.Join(err, httpsink.Invalid("behavior.on.null.values", "only JsonFormat can write a tombstone; use ignore, or turn deletions into values with a transform"))
	}
	return config, err
}

// nextOnSchedule returns the first multiple of the interval after now, on the clock of the zone.
func (c *Config) nextOnSchedule(now time.Time) time.Time {
	_, offset := now.In(c.layout.Zone).Zone()
	local := time.Duration(now.UnixNano()) + time.Duration(offset)*time.Second
	return now.Add(c.schedule - local%c.schedule)
}
