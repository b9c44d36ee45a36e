package s3

import (
	"context"
	"errors"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink"
	"github.com/moldau/moldau/connect/internal/httpsink"
)

// Sink writes records to files in a bucket.
var Sink = connect.Plugin{
	Class:        "io.confluent.connect.s3.S3SinkConnector",
	Doc:          "Writes each record exactly once to Parquet, Avro or JSON files in an S3 bucket, in directories by time or by field.",
	Settings:     sinkSettings,
	Ignored:      httpsink.Ignored(unsupportedSink, tuning...),
	NewSink:      newSink,
	Validate:     validateSink,
	AlterOffsets: alterSinkOffsets,
}

var sinkSettings = slices.Concat(clientSettings, filesink.Settings, connect.Settings{
	{Name: "s3.compression.type", Default: "none", OneOf: []string{"none", "gzip"}, Doc: "The compression of files of lines."},
	{Name: "s3.ssea.name", OneOf: []string{"AES256", "aws:kms"}, Doc: "Server-side encryption other than the bucket's default."},
	{Name: "s3.sse.kms.key.id", Doc: "The key for `aws:kms`."},
	{Name: "s3.acl.canned", Doc: "The canned ACL of the objects.",
		OneOf: []string{"private", "public-read", "public-read-write", "authenticated-read", "aws-exec-read", "bucket-owner-read", "bucket-owner-full-control"}},
})

var unsupportedSink = slices.Concat(unsupportedClient, filesink.Unsupported, []httpsink.Unsupported{
	{Name: "s3.object.tagging", Harmless: []string{"false"}, Advice: "objects get no tags"},
	{Name: "s3.object.tagging.", Advice: "objects get no tags"},
	{Name: "s3.schema.partition.affix.type", Harmless: []string{"NONE"}, Advice: "paths do not have the name of the schema"},
})

func configureSink(c *connect.Connector) (*filesink.Config, *store, error) {
	config, configErr := filesink.Configure(c, c.Config["s3.compression.type"])
	store, storeErr := newStore(c.Config)
	return config, store, errors.Join(httpsink.CheckUnsupported(c.Config, sinkSettings, unsupportedSink), configErr, storeErr)
}

func newSink(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
	config, store, err := configureSink(&task.Connector)
	if err != nil {
		return nil, err
	}
	return filesink.New(task, config, store)
}

func alterSinkOffsets(ctx context.Context, c *connect.Connector, offsets map[connect.TopicPartition]int64) error {
	config, store, err := configureSink(c)
	if err != nil {
		return err
	}
	defer store.Close()
	return config.AlterOffsets(ctx, store, offsets)
}

func validateSink(ctx context.Context, c *connect.Connector) error {
	config, store, err := configureSink(c)
	if err != nil {
		return err
	}
	defer store.Close()
	if err := store.checkRegion(c.Config); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, validationTimeout)
	defer cancel()
	// Some servers create a missing bucket at the first write, which would hide a misspelled name.
	if err = store.walk(ctx, prefixOf(c.Config), func(object) bool { return false }); err == nil {
		err = config.Probe(ctx, store)
	}
	if err == nil {
		err = config.WarnOfOthers(ctx, store, c)
	}
	actions := "s3:PutObject, s3:GetObject and s3:DeleteObject"
	if store.options.ACL != "" {
		actions = "s3:PutObjectAcl, " + actions
	}
	return advise(err, c.Config, actions, "kms:GenerateDataKey and kms:Decrypt")
}
