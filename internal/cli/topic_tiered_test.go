package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

// tieredPartition is a part of a partition in topic describe -o json.
type tieredPartition struct {
	SizeBytes int64          `json:"size_bytes"`
	Tiering   *admin.Tiering `json:"tiering"`
}

// awaitTiering waits until partition 0 of a topic is tiered and satisfies a condition.
func (c *testCluster) awaitTiering(topic, what string, done func(*admin.Tiering) bool) (p tieredPartition) {
	c.t.Helper()
	c.until(what, func() bool {
		out := c.run("", "topic", "describe", topic, "-o", "json")
		if out.status != command.StatusOK {
			return false
		}
		p = decodeJSON[[]struct{ Partitions []tieredPartition }](c.t, out.stdout)[0].Partitions[0]
		return p.Tiering != nil && done(p.Tiering)
	})
	return p
}

// startTiered returns a cluster whose topic t has three records that are only in the bucket, and the
// bucket's directory.
func startTiered(t *testing.T, opts ...embedded.Option) (*testCluster, string) {
	t.Helper()
	dir := t.TempDir()
	c := startCluster(t, append(opts, embedded.DataDir(dir), embedded.TieredStorage())...)
	c.ok("", "topic", "create", "t", "-c", "remote.storage.enable=true", "-c", "local.retention.ms=1")
	c.ok("a\nb\nc\n", "put", "t")
	c.awaitTiering("t", "the records to leave the disk", func(t *admin.Tiering) bool { return t.RemoteOnlyOffsets == 3 && t.LocalBytes == 0 })
	return c, filepath.Join(dir, "bucket")
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), part) {
			t.Errorf("no %q in:\n%s", part, got)
		}
	}
}

func TestSizeOfATieredTopicCountsEachRecordOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, _ := startTiered(t, embedded.Nodes(3))
		before := c.awaitTiering("t", "a report", func(*admin.Tiering) bool { return true })
		if before.SizeBytes == 0 || before.SizeBytes != before.Tiering.RemoteBytes {
			t.Errorf("the size is %d, with %+v", before.SizeBytes, before.Tiering)
		}
		listed := decodeJSON[[]tieredPartition](t, c.ok("", "topic", "ls", "--size", "-o", "json").stdout)
		if listed[0].SizeBytes != before.SizeBytes {
			t.Errorf("topic ls shows %d bytes, and topic describe %d", listed[0].SizeBytes, before.SizeBytes)
		}
		wantText(t, c.ok("", "topic", "describe", "t").stdout, "Tiered storage:", "0 active 3 3 0 B")
		check := c.diagnose(nil)[admin.TieringCheck]
		if check.Status != admin.CheckOK || !strings.HasPrefix(check.Summary, "1 partition,") {
			t.Errorf("doctor: %+v", check)
		}

		// The record d is then both on disk and in the bucket, and e only on disk.
		c.ok("", "topic", "create", "both", "-c", "remote.storage.enable=true", "-c", "segment.ms=1")
		c.putInNewSegment("both", "d", "e")
		both := c.awaitTiering("both", "an upload", func(t *admin.Tiering) bool { return t.UploadedEndOffset == 1 })
		if tiering := both.Tiering; both.SizeBytes != tiering.LocalBytes || 2*tiering.RemoteBytes != both.SizeBytes || tiering.RemoteOnlyOffsets != 0 {
			t.Errorf("the size is %d, with %+v", both.SizeBytes, tiering)
		}

		c.ok("", "topic", "create", "paused", "-c", "remote.storage.enable=true", "-c", "remote.log.copy.disable=true", "-c", "segment.ms=1")
		c.putInNewSegment("paused", "f", "g", "h")
		paused := c.awaitTiering("paused", "the pause", func(t *admin.Tiering) bool { return t.State == "paused" }).Tiering
		if 3*paused.WaitingBytes != 2*paused.LocalBytes || paused.WaitingAgeSeconds < 3600 {
			t.Errorf("two of three records should wait since hours ago: %+v", paused)
		}
	})
}

// putInNewSegment writes records whose timestamps are an hour apart, so that each rolls a segment.
func (c *testCluster) putInNewSegment(topic string, values ...string) {
	c.t.Helper()
	for i, value := range values {
		at := time.Now().Add(time.Duration(i-len(values)) * time.Hour)
		if err := c.Client.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value), Timestamp: at}).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestTurningTieringOffSaysWhatIsDeleted(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, _ := startTiered(t)
		const loss = "in the bucket, with the only copy of the records at 3 offsets"
		if out := c.run("", "config", "unset", "topic", "t", admin.TieredConfig); out.status == command.StatusOK || strings.Contains(out.stderr, loss) {
			t.Errorf("without remote.log.delete.on.disable: %+v", out)
		}
		off := []string{"topic", "alter", "t", "-c", "remote.storage.enable=FALSE", "-c", "remote.log.delete.on.disable=true"}
		wantText(t, c.ok("", append(off, "--dry-run")...).stderr, loss)
		c.ok("", "config", "set", "topic", "t", "remote.log.delete.on.disable=true")
		wantText(t, c.run("", "config", "unset", "topic", "t", admin.TieredConfig).stderr, loss, "nothing was changed", "--yes")
		c.awaitTiering("t", "a report", func(t *admin.Tiering) bool { return t.State == "active" })
		wantText(t, c.ok("", append(off, "--yes")...).stderr, loss)
		c.until("tiering to end", func() bool { return !strings.Contains(c.ok("", "topic", "describe", "t").stdout, "Tiered storage") })
		if out := c.ok("", off...); out.stderr != "" {
			t.Errorf("for a topic that is not tiered: %s", out.stderr)
		}
		wantText(t, c.ok("", "config", "set", "topic", "t", "remote.storage.enable=true").stderr, "has remote.log.delete.on.disable=true")
	})
}

func TestTieredSizeWithoutAReportIsMarked(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, _ := startTiered(t)
		asKafka := rewriting(func(resp kmsg.Response) {
			if resp, ok := resp.(*kmsg.DescribeLogDirsResponse); ok {
				resp.UnknownTags = kmsg.Tags{}
			}
		})
		for want, args := range map[string][]string{
			"leaves out its records in remote storage": {"topic", "describe", "t"},
			"whose size is unknown":                    {"config", "set", "topic", "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "--dry-run"},
		} {
			var stdout, stderr strings.Builder
			p := &Program{Stdout: &stdout, Stderr: &stderr, Dial: asKafka, Environ: []string{remote.BrokersEnv + "=" + c.brokers}}
			p.Main(t.Context(), args)
			wantText(t, stderr.String(), want)
		}
	})
}

func TestUnmountedBucketIsFoundAndBlocksNoRestart(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, bucket := startTiered(t)
		if err := os.Rename(bucket, bucket+".away"); err != nil {
			t.Fatal(err)
		}
		c.awaitTiering("t", "the problem", func(t *admin.Tiering) bool { return t.Problem != nil })
		wantText(t, c.ok("", "topic", "describe", "t").stdout, "failing", "- partition 0: ", "To do: ")
		wantText(t, c.ok("", "cluster", "health").stdout, "Healthy", "- Problem: tiered storage on broker 1: ")
		check := c.diagnose(nil)[admin.TieringCheck]
		probed := slices.ContainsFunc(check.Problems, func(p admin.Problem) bool { return strings.Contains(p.What, "cannot write objects") })
		if check.Status != admin.CheckProblem || !probed {
			t.Errorf("doctor: %+v", check)
		}

		if err := os.Rename(bucket+".away", bucket); err != nil {
			t.Fatal(err)
		}
		c.until("the problem to end", func() bool { return c.diagnose(nil)[admin.TieringCheck].Status == admin.CheckOK })
	})
}
