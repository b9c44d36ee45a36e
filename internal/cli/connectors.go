package cli

import (
	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/datagen"
	"github.com/moldau/moldau/connect/file"
	"github.com/moldau/moldau/connect/hdfs"
	"github.com/moldau/moldau/connect/iceberg"
	"github.com/moldau/moldau/connect/mirror"
	"github.com/moldau/moldau/connect/mysql"
	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/connect/s3"
	"github.com/moldau/moldau/connect/search"
	"github.com/moldau/moldau/connect/sqlsink"
	"github.com/moldau/moldau/connect/sqlsource"
	"github.com/moldau/moldau/connect/web"
)

// BuiltinConnectors returns the connectors that the moldau binary's workers have.
func BuiltinConnectors() []connect.Plugin {
	return []connect.Plugin{
		datagen.Quickstart,
		datagen.Source,
		file.Sink,
		file.Source,
		hdfs.Sink,
		iceberg.Sink,
		mirror.Source,
		mysql.MariaDBSource,
		mysql.Source,
		postgres.Outbox,
		postgres.Router,
		postgres.Source,
		postgres.Unwrap,
		s3.Sink,
		s3.Source,
		search.Sink,
		web.Sink,
		web.Webhook,
		sqlsink.Sink,
		sqlsource.Source,
	}
}
