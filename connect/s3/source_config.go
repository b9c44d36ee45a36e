package s3

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink"
	"github.com/moldau/moldau/connect/internal/filesink/layout"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/connect/format"
)

// Source reads files in a bucket into topics.
var Source = connect.Plugin{
	Class:          "io.confluent.connect.s3.source.S3SourceConnector",
	Doc:            "Restores topics from the files of the S3 sink, or loads other Parquet, Avro or JSON files from a bucket.",
	Settings:       sourceSettings,
	Ignored:        httpsink.Ignored(unsupportedSource, tuning...),
	NewSource:      newSource,
	Validate:       validateSource,
	ValidateOffset: func(_ connect.Config, o connect.SourceOffset) error { _, err := parsePosition(o.Offset); return err },
	ExactlyOnce:    true,
}

const routesSetting = "topic.regex.list"

var sourceSettings = slices.Concat(clientSettings, connect.Settings{
	{Name: "mode", Default: "RESTORE_BACKUP", OneOf: []string{"RESTORE_BACKUP", "GENERIC"},
		Doc: "Whether files are a sink's, whose names give topic, partition and order, or have any names."},
	layout.TopicsDir,
	{Name: routesSetting, Type: connect.SettingList,
		Doc: "`TOPIC:REGEX` pairs. A file goes to the first topic whose expression matches its whole key, and is skipped if none does. `GENERIC` requires it."},
	{Name: "format.class", Check: filesink.CheckFormat, Doc: "The format of all files, as for the sink. By default each file's extension decides."},
	filesink.SeparatorSetting,
	{Name: "keep.partitions", Type: connect.SettingBoolean, Default: "true", Doc: "Restore records to the partitions that they came from. Otherwise their keys decide."},
	{Name: "s3.poll.interval.ms", Type: connect.SettingLong, Default: "60000", Check: connect.AtLeast(1), Doc: "How often the bucket is listed for new files."},
	{Name: "record.batch.max.size", Type: connect.SettingInt, Default: "2000", Check: connect.AtLeast(1), Doc: "The most records in a batch."},
})

var unsupportedSource = slices.Concat(unsupportedClient, filesink.UnsupportedNames, []httpsink.Unsupported{
	{Name: "behavior.on.error", Harmless: []string{"fail"}, Advice: "a file that cannot be read fails the task until it is fixed or removed"},
	{Name: "parse.error.topic.prefix", Advice: "a file that cannot be read fails the task until it is fixed or removed"},
	{Name: "file.discovery.starting.timestamp", Harmless: []string{"0"}, Advice: "select files with " + routesSetting},
	{Name: "folders", Advice: "select files with " + routesSetting},
	{Name: "filename.regex", Advice: "select files with " + routesSetting},
})

// A selection says which files a source reads, and how.
type selection struct {
	prefix    string
	generic   bool
	routes    []route
	kind      format.Kind // empty if the extension decides
	separator string
}

type route struct {
	topic string
	keys  *regexp.Regexp
}

// prefixOf returns what the keys under topics.dir start with.
func prefixOf(cfg connect.Config) string { return strings.TrimPrefix(layout.Root(cfg)+"/", "/") }

func newSelection(cfg connect.Config) (*selection, error) {
	s := &selection{prefix: prefixOf(cfg), generic: cfg["mode"] == "GENERIC", separator: filesink.Separator(cfg)}
	s.kind, _ = format.OfClass(cfg["format.class"])
	for _, pair := range cfg.List(routesSetting) {
		topic, expression, _ := strings.Cut(pair, ":")
		if topic == "" || expression == "" {
			return nil, httpsink.Invalid(routesSetting, "%q is not TOPIC:REGEX, such as orders:.*\\.json", pair)
		}
		if _, err := regexp.Compile(expression); err != nil {
			return nil, httpsink.Invalid(routesSetting, "%w", err)
		}
		keys, err := regexp.Compile("^(?:" + expression + ")$")
		if err != nil {
			return nil, httpsink.Invalid(routesSetting, "%w", err)
		}
		s.routes = append(s.routes, route{topic, keys})
	}
	if s.generic && s.routes == nil {
		return nil, httpsink.Invalid(routesSetting, "mode=GENERIC requires it, for example orders:.*")
	}
	return s, nil
}

func configureSource(cfg connect.Config) (*selection, *bucket, error) {
	selection, selectionErr := newSelection(cfg)
	bucket, bucketErr := newBucket(cfg)
	return selection, bucket, errors.Join(httpsink.CheckUnsupported(cfg, sourceSettings, unsupportedSource), selectionErr, bucketErr)
}

func newSource(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
	selection, bucket, err := configureSource(task.Config)
	if err != nil {
		return nil, err
	}
	return openSource(task, selection, bucket)
}

func validateSource(ctx context.Context, c *connect.Connector) error {
	selection, bucket, err := configureSource(c.Config)
	if err != nil {
		return err
	}
	defer bucket.Close()
	if err := bucket.checkRegion(c.Config); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, validationTimeout)
	defer cancel()
	var first string
	err = bucket.walk(ctx, selection.prefix, func(o object) bool {
		if o.Size > 0 {
			first = o.Key
		}
		return first == ""
	})
	if first != "" {
		_, err = bucket.client.Exists(ctx, first)
		err = bucket.classify(err)
	}
	return advise(err, c.Config, "s3:GetObject", "kms:Decrypt")
}
