package hdfs

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink"
	"github.com/moldau/moldau/connect/internal/filesink/layout"
	"github.com/moldau/moldau/connect/internal/httpsink"
)

// Sink writes records to files in HDFS.
var Sink = connect.Plugin{
	Class:        "io.confluent.connect.hdfs.HdfsSinkConnector",
	Aliases:      []string{"io.confluent.connect.hdfs3.Hdfs3SinkConnector"},
	Doc:          "Writes each record exactly once to Parquet, Avro or JSON files in HDFS, in directories by time or by field.",
	Settings:     settings,
	Ignored:      append(httpsink.Ignored(unsupported, filesink.Tuning...), "logs.dir", "hadoop.home", "kerberos.ticket.renew.period.ms"),
	NewSink:      newSink,
	Validate:     validate,
	AlterOffsets: alterOffsets,
}

var settings = slices.Concat(clientSettings, filesink.Settings)

var unsupported = slices.Concat(filesink.Unsupported, []httpsink.Unsupported{
	{Name: "hadoop.conf.dir", Advice: "list the NameNodes in store.url; replication and block size are the cluster's defaults"},
	{Name: "topic.capture.groups.regex", Advice: "rename topics with the transform RegexRouter"},
})

func configure(c *connect.Connector) (*filesink.Config, *cluster, error) {
	config, configErr := filesink.Configure(c, "none")
	cluster, clusterErr := newCluster(c)
	if err := errors.Join(httpsink.CheckUnsupported(c.Config, settings, unsupported), configErr, clusterErr); err != nil {
		return nil, nil, err
	}
	config.LastOffsets = true
	return config, cluster, nil
}

func newSink(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
	config, cluster, err := configure(&task.Connector)
	if err != nil {
		return nil, err
	}
	store, err := cluster.connect()
	if err != nil {
		return nil, err
	}
	return filesink.New(task, config, store)
}

func alterOffsets(ctx context.Context, c *connect.Connector, offsets map[connect.TopicPartition]int64) error {
	config, cluster, err := configure(c)
	if err != nil {
		return err
	}
	store, err := cluster.connect()
	if err != nil {
		return err
	}
	defer store.Close()
	return config.AlterOffsets(ctx, store, offsets)
}

func validate(ctx context.Context, c *connect.Connector) error {
	config, cluster, err := configure(c)
	if err != nil {
		return err
	}
	store, err := cluster.connect()
	if err == nil {
		defer store.Close()
		err = config.Probe(ctx, store)
	}
	if err == nil {
		err = config.WarnOfOthers(ctx, store, c)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		dir := path.Join(cluster.root, layout.Root(c.Config))
		return httpsink.Invalid("topics.dir", "%w; as the HDFS superuser, run: hdfs dfs -mkdir -p %s && hdfs dfs -chown -R %s %[2]s", err, dir, store.client.User())
	}
	return httpsink.Invalid(cluster.setting, "%w; check that the NameNode has this RPC address, usually with port 8020, and that the worker reaches the DataNodes", err)
}
