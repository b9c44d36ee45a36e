package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestConfigsThatDeleteTieredRecordsWarn(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, _ := startTiered(t)
		c.ok("", "topic", "create", "plain")
		try := func(line, want string) {
			t.Helper()
			got := c.ok("", append(strings.Fields(line), "--dry-run")...).stderr
			if (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q", line, got, want)
			}
		}
		set := func(config, want string) {
			c.ok("", "config", "set", "topic", "t", config)
			c.until(config, func() bool { return strings.Contains(c.ok("", "topic", "describe", "t").stdout, want) })
		}
		try("config set topic t cleanup.policy=compact", "every record without a key")
		try("topic alter t -c retention.ms=1h", "retention.ms=3600000 deletes")
		try("config set topic t retention.bytes=1MiB", "records at 3 offsets")
		try("config set cluster log.retention.ms=1h", "1 tiered topic: t")
		try("config set topic t retention.ms=30d", "")
		try("config set topic plain retention.ms=1h cleanup.policy=compact", "")
		try("config set topic plain local.retention.ms=1h", "has no effect")
		try("topic create other -c local.retention.bytes=1", "has no effect")
		set("retention.ms=999999999", "999999999")
		try("config unset topic t retention.ms", "retention.ms=604800000 deletes")
		try("config set cluster log.retention.ms=1h", "")
		set("cleanup.policy=compact", "Compaction:")
		try("config set topic t retention.ms=1h", "")
		try("config set topic t cleanup.policy=compact,delete", "retention.ms=999999999 deletes")
		try("config set topic t cleanup.policy=compact,delete retention.ms=-1", "")
	})
}

func TestDefaultPolicyDoesNotCompactAPausedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, _ := startTiered(t)
		c.ok("", "topic", "create", "paused", "-c", "remote.storage.enable=true", "-c", "remote.log.copy.disable=true")
		for _, line := range []string{"config set cluster", "config set broker 1"} {
			out := c.run("", append(strings.Fields(line), "log.cleanup.policy=compact")...)
			if out.status == command.StatusOK || !strings.Contains(out.stderr, `tiered topic "paused"`) {
				t.Errorf("%s: %+v", line, out)
			}
		}
		c.ok("", "config", "set", "topic", "paused", "cleanup.policy=delete")
		c.ok("", "config", "set", "cluster", "log.cleanup.policy=compact")
	})
}

func TestFutureTimestampInTheBucketIsAFinding(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, _ := startTiered(t)
		c.ok("", "topic", "create", "future", "-c", "remote.storage.enable=true", "-c", "segment.ms=1", "-c", "message.timestamp.after.max.ms=9000000000000")
		for year := range 2 {
			r := &kgo.Record{Topic: "future", Timestamp: time.Date(2200+year, 1, 1, 0, 0, 0, 0, time.UTC)}
			if err := c.Client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		c.until("the finding", func() bool { return strings.Contains(c.ok("", "cluster", "health").stdout, "2200-01-01") })
	})
}

func TestCatSaysAtOnceThatRecordsAreLost(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, bucket := startTiered(t)
		segments, _ := filepath.Glob(filepath.Join(bucket, "topics", "*", "0", "segments", "*"))
		for _, path := range segments {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		// Without -e, cat waits for ever. Its first warning ends it here.
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		stderr := &cancelingWriter{cancel: cancel}
		p := &Program{Stdout: new(strings.Builder), Stderr: stderr}
		p.Main(ctx, []string{"cat", "t", "--from", "start", "--brokers", c.brokers})
		wantText(t, stderr.text.String(), "missing or damaged; moldau doctor")
		c.awaitTiering("t", "the leader's check", func(t *admin.Tiering) bool { return t.Lost })
		wantText(t, c.ok("", "topic", "describe", "t").stdout, "active, lost")
	})
}

// A cancelingWriter cancels a context at its first write.
type cancelingWriter struct {
	text   strings.Builder
	cancel context.CancelFunc
}

func (w *cancelingWriter) Write(p []byte) (int, error) {
	defer w.cancel()
	return w.text.Write(p)
}
