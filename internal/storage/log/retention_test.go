package log

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestRetentionIsLogged(t *testing.T) {
	now := time.Now()
	for _, tc := range []struct {
		name           string
		timestamp      time.Time
		retentionBytes int64
		want           []string // in the only line that three passes log
	}{
		{"by time", now.AddDate(0, 0, -8), -1, []string{"level=INFO", "log=t-0 segments=1", "start=1", "retention.ms=604800000"}},
		{"by size", now, 0, []string{"level=INFO", "log=t-0 segments=1", "start=1", "retention.bytes=0"}},
		{"blocked", testLongAfter, -1, []string{"level=WARN", "log=t-0", "in the future", "timestamp=2100-01-01T00:00:00Z"}},
		{"clock skew", now.Add(time.Second), -1, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var logged bytes.Buffer
			s := openedStore(t, loggedTo(storeConfig(vfs.NewMem(), "/a"), &logged))
			defer closedStore(t, s)
			l := createdLog(t, s, partition("t", 0))
			cfg := l.Config()
			cfg.RetentionBytes = tc.retentionBytes
			l.SetConfig(cfg)
			mustAppend(t, l, record.NewBuilder().Append(tc.timestamp.UnixMilli(), nil, []byte("v")).MustBuild())
			l.SetHighWatermark(l.EndOffset())
			logged.Reset()
			for range 3 {
				s.enforceRetention(now)
			}
			if got := strings.Count(logged.String(), "\n"); got != min(1, len(tc.want)) {
				t.Errorf("%d lines:\n%s", got, &logged)
			}
			for _, want := range tc.want {
				if !strings.Contains(logged.String(), want) {
					t.Errorf("the log lacks %q:\n%s", want, &logged)
				}
			}
		})
	}
}

func TestProducersExpireAtTheirOwnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := storeConfig(vfs.NewMem(), "/a")
		cfg.ProducerExpirationInterval = 3 * time.Second
		s := openedStore(t, cfg)
		defer closedStore(t, s)
		s.Start()
		l := createdLog(t, s, partition("t", 0))
		short := l.Config()
		short.ProducerExpirationMs = 1000
		l.SetConfig(short)
		mustAppend(t, l, idempotentBatch(0, "x"))
		for _, want := range []int{1, 0} {
			time.Sleep(2 * time.Second)
			synctest.Wait()
			if got := len(l.ActiveProducers()); got != want {
				t.Errorf("%d producers, want %d", got, want)
			}
		}
	})
}
