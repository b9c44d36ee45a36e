package layout

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the container image has no zone files

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/connect/values"
)

// Settings are those that [New] reads.
var Settings = connect.Settings{
	TopicsDir,
	{Name: "partitioner.class", Default: "DefaultPartitioner",
		Doc: "`DefaultPartitioner`, `FieldPartitioner`, `TimeBasedPartitioner`, `DailyPartitioner` or `HourlyPartitioner`, with or without a Java package."},
	{Name: "partition.field.name", Type: connect.SettingList, Doc: "The fields of the value that `FieldPartitioner` makes directories of. A dot leads into a nested field."},
	{Name: "path.format", Doc: "The directories of `TimeBasedPartitioner`, as a Joda-Time pattern such as `'dt'=YYYY-MM-dd/'hour'=HH`."},
	{Name: "partition.duration.ms", Type: connect.SettingLong, Default: "-1", Doc: "Times are rounded down to a multiple of this before `path.format` is applied."},
	{Name: "timezone", Default: "UTC", Doc: "The zone of paths and of `rotate.schedule.interval.ms`, such as `Europe/Prague`."},
	{Name: "timestamp.extractor", Default: "Wallclock", OneOf: []string{"Wallclock", "Record", "RecordField"}, Doc: "Where the time of a record comes from."},
	{Name: "timestamp.field", Default: "timestamp", Doc: "The field for `RecordField`: a timestamp, milliseconds since 1970, or ISO 8601 text."},
	{Name: "filename.offset.zero.pad.width", Type: connect.SettingInt, Default: "10", Check: checkWidth, Doc: "The least number of digits of an offset in a file's name."},
}

// TopicsDir is the setting that a source shares with the sinks.
var TopicsDir = connect.Setting{Name: "topics.dir", Default: "topics", Check: CheckDir, Doc: "The directory that holds one directory for each topic."}

func checkWidth(value string) error {
	if n, _ := strconv.Atoi(value); n < 0 || n > 20 {
		return errors.New("it must be between 0 and 20")
	}
	return nil
}

// A Layout is a partitioner with its settings.
type Layout struct {
	// Root is topics.dir without slashes at its ends. It can be empty.
	Root string
	Zone *time.Location

	fields    []string // for directories by field
	pattern   pattern  // for directories by time
	period    int64    // in milliseconds
	extractor string
	timeField string
	width     int
}

// New returns the layout for a config that has been parsed with [Settings].
func New(cfg connect.Config) (_ *Layout, err error) {
	l := &Layout{
		Root: Root(cfg), period: max(cfg.Int64("partition.duration.ms"), 1),
		extractor: cfg["timestamp.extractor"], timeField: cfg["timestamp.field"], width: cfg.Int("filename.offset.zero.pad.width"),
	}
	if l.Zone, err = time.LoadLocation(cfg["timezone"]); err != nil || l.Zone == time.Local {
		return nil, httpsink.Invalid("timezone", "%q is not a time zone; use a name such as UTC or Europe/Prague", cfg["timezone"])
	}
	switch class := cfg["partitioner.class"]; class[strings.LastIndexByte(class, '.')+1:] {
	case "DefaultPartitioner":
	case "FieldPartitioner":
		if l.fields = cfg.List("partition.field.name"); len(l.fields) == 0 {
			return nil, httpsink.Invalid("partition.field.name", "FieldPartitioner requires it")
		}
	case "TimeBasedPartitioner":
		l.pattern, err = parsePattern(cfg["path.format"])
	case "DailyPartitioner":
		l.period = 1
		l.pattern, err = parsePattern("'year'=YYYY/'month'=MM/'day'=dd")
	case "HourlyPartitioner":
		l.period = 1
		l.pattern, err = parsePattern("'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH")
	default:
		return nil, httpsink.Invalid("partitioner.class", "%q is not supported; use DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner", class)
	}
	if err != nil {
		return nil, httpsink.Invalid("path.format", "%w", err)
	}
	return l, nil
}

// Root returns the setting [TopicsDir] without slashes at its ends.
func Root(cfg connect.Config) string { return strings.Trim(cfg[TopicsDir.Name], "/") }

// ByTime reports whether directories depend on the time of a record.
func (l *Layout) ByTime() bool { return l.pattern != nil }

// Wallclock reports whether the time of a record is that of its arrival.
func (l *Layout) Wallclock() bool { return l.extractor == "Wallclock" }

// Time returns the time of a record that arrives now.
func (l *Layout) Time(r *connect.Record, now time.Time) (time.Time, error) {
	switch {
	case l.Wallclock():
		return now, nil
	case l.extractor == "Record" && r.Timestamp.IsZero():
		return now, errors.New("it has no timestamp; set another timestamp.extractor")
	case l.extractor == "Record":
		return r.Timestamp, nil
	}
	d, _ := lookup(r.Value, l.timeField)
	t, err := l.timeOf(d)
	return t, values.InField(l.timeField, err)
}

func (l *Layout) timeOf(d connect.Data) (time.Time, error) {
	switch v := d.Value.(type) {
	case time.Time:
		return v, nil
	case string:
		for _, form := range []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05", time.DateTime, time.DateOnly} {
			if t, err := time.ParseInLocation(form, v, l.Zone); err == nil {
				return t, nil
			}
		}
		return time.Time{}, errors.New("the text is not a time such as 2025-03-01T09:00:00Z")
	}
	n, ok := values.Int(d.Value)
	if !ok {
		return time.Time{}, fmt.Errorf("timestamp.field needs a time, milliseconds or ISO 8601 text, not %s", values.TypeName(d.Value))
	}
	switch cmp.Or(d.Schema, new(connect.Schema)).Name {
	case "io.debezium.time.Date":
		return values.TimeFromNumber(connect.LogicalDate, n)
	case "io.debezium.time.MicroTimestamp":
		return time.UnixMicro(n), nil
	case "io.debezium.time.NanoTimestamp":
		return time.Unix(0, n), nil
	}
	return time.UnixMilli(n), nil
}

// TopicDir returns the directory that has all files of a topic.
func (l *Layout) TopicDir(topic string) (string, error) {
	if topic == "" || topic == StateDir {
		return "", fmt.Errorf("the topic %q cannot have a directory; rename it with a transform", topic)
	}
	dir := Escape(topic)
	if l.Root != "" {
		dir = l.Root + "/" + dir
	}
	return dir, CheckLength(dir, 0)
}

// Dir returns the directory of a record with the time at.
func (l *Layout) Dir(r *connect.Record, at time.Time) (string, error) {
	dir, err := l.TopicDir(r.Topic)
	if err != nil {
		return "", err
	}
	b := append(make([]byte, 0, 128), dir...)
	switch {
	case l.ByTime():
		_, offset := at.In(l.Zone).Zone()
		local := at.UnixMilli() + int64(offset)*1000
		local -= (local%l.period + l.period) % l.period
		b = l.pattern.append(append(b, '/'), time.UnixMilli(local).UTC())
	case l.fields == nil:
		b = strconv.AppendInt(append(b, "/partition="...), int64(r.Origin.Partition), 10)
	}
	for _, name := range l.fields {
		segment, err := fieldSegment(r.Value, name)
		if err != nil {
			return "", values.InField(name, err)
		}
		b = append(append(b, '/'), segment...)
	}
	return string(b), nil
}

// Name returns the path of a file without its extension. It has the topic that the records were read
// from, because the offsets of topics that a transform has merged would collide.
func (l *Layout) Name(dir string, first connect.Origin) string {
	return path.Join(dir, fmt.Sprintf("%s+%d%s", first.Topic, first.Partition, l.Offset(first.Offset)))
}

// Offset returns an offset as a part of a name.
func (l *Layout) Offset(offset int64) string { return fmt.Sprintf("+%0*d", l.width, offset) }

// ParseName returns the first record of a file that a sink has named, and the rest of the name after
// the offsets.
func ParseName(name string) (first connect.Origin, rest string, ok bool) {
	parts := strings.SplitN(path.Base(name), "+", 4)
	if len(parts) < 3 {
		return first, "", false
	}
	_, rest, ok = strings.Cut(parts[len(parts)-1], ".")
	digits, _, _ := strings.Cut(parts[2], ".")
	partition, badPartition := strconv.ParseUint(parts[1], 10, 31)
	offset, badOffset := strconv.ParseUint(digits, 10, 63)
	first = connect.Origin{TopicPartition: connect.TopicPartition{Topic: parts[0], Partition: int32(partition)}, Offset: int64(offset)}
	return first, rest, ok && badPartition == nil && badOffset == nil
}
