//go:build upgrade && linux

package upgrade

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/moldau/moldau/test/connect/servers"
)

var s3URL = flag.String("s3", "", "the URL of an S3 server on loopback; test/connect/objects/run.sh upgrade starts one")

// outsideSinks returns the sinks that need a server, by name. The short form has none.
func outsideSinks(t *testing.T) map[string]sink {
	sinks := map[string]sink{}
	if !testing.Short() {
		sinks["sql"] = sqlSink(t)
	}
	if *s3URL != "" {
		sinks["s3"] = s3Sink(t)
	}
	return sinks
}

func startPostgres(t *testing.T) *servers.Postgres {
	server, err := servers.StartPostgres()
	must(t, err)
	t.Cleanup(server.Close)
	return server
}

// sqlSink inserts into a table without a key, so a repeated record is another row.
func sqlSink(t *testing.T) sink {
	server := startPostgres(t)
	database := server.NewDatabase(t)
	conn := server.Connect(t, database)
	_, err := conn.Exec(t.Context(), "CREATE TABLE lines (line text)")
	must(t, err)
	return sink{
		create: withConfig(map[string]string{
			"connector.class":       "moldau.SqlSinkConnector",
			"connection.url":        fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/%s", server.Port, database),
			"connection.user":       servers.PostgresUser,
			"connection.password":   servers.PostgresPassword,
			"transforms":            "wrap",
			"transforms.wrap.type":  "org.apache.kafka.connect.transforms.HoistField$Value",
			"transforms.wrap.field": "line",
		}),
		ownOffsets: true,
		check: func(ctx context.Context, r *round) error {
			rows, _ := conn.Query(ctx, "SELECT line FROM lines ORDER BY line") // CollectRows returns the error
			got, err := pgx.CollectRows(rows, pgx.RowTo[string])
			return errors.Join(err, same("rows", got, upTo(r.number, "line")))
		},
	}
}

// s3Sink has its files removed after each round, because a repeated record would only replace its file.
// The HDFS sink stores its position in the same way.
func s3Sink(t *testing.T) sink {
	key, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	client, err := minio.New(strings.TrimPrefix(*s3URL, "http://"), &minio.Options{Creds: credentials.NewStaticV4(key, secret, "")})
	must(t, err)
	bucket := "upgrade-" + strings.ToLower(rand.Text())
	must(t, client.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
	return sink{
		create: withConfig(map[string]string{
			"connector.class":       "io.confluent.connect.s3.S3SinkConnector",
			"format.class":          "io.confluent.connect.s3.format.json.JsonFormat",
			"store.url":             *s3URL,
			"s3.bucket.name":        bucket,
			"aws.access.key.id":     key,
			"aws.secret.access.key": secret,
			"flush.size":            "1",
		}),
		ownOffsets: true,
		check: func(ctx context.Context, r *round) error {
			names, content, err := readObjects(ctx, client, bucket, "topics/lines/")
			if err := errors.Join(err, same("new files", lines(content), []string{`"` + named("line", r.number) + `"`})); err != nil {
				return err
			}
			return client.RemoveObject(ctx, bucket, names[0], minio.RemoveObjectOptions{})
		},
	}
}

func readObjects(ctx context.Context, client *minio.Client, bucket, prefix string) (names []string, content string, _ error) {
	for info := range client.ListObjectsIter(ctx, bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if info.Err != nil {
			return nil, "", info.Err
		}
		object, err := client.GetObject(ctx, bucket, info.Key, minio.GetObjectOptions{})
		if err != nil {
			return nil, "", err
		}
		text, err := io.ReadAll(object)
		if err := errors.Join(err, object.Close()); err != nil {
			return nil, "", err
		}
		names, content = append(names, info.Key), content+string(text)
	}
	return names, content, nil
}
