package file

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/connect/kithook"
)

func TestSourceContract(t *testing.T) {
	t.Parallel()
	kithook.Wrap(t, synctest.Test)
	connecttest.TestSource(t, Source, func(t *testing.T) connecttest.SourceSystem {
		f := newFixture(t)
		return connecttest.SourceSystem{
			Config: f.config,
			Write: func(_ context.Context, item int) error {
				time.Sleep(time.Millisecond) // so that rotated files differ in their modification times
				if item == 12 || item == 24 {
					if err := os.Rename(f.path("app.log"), f.path(fmt.Sprint("app.log-", item))); err != nil {
						return err
					}
				}
				file, err := os.OpenFile(f.path("app.log"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
				if err == nil {
					_, err = fmt.Fprintf(file, "ž%d\r\n", item)
					err = errors.Join(err, file.Close(), os.Chtimes(file.Name(), time.Time{}, time.Now()))
				}
				return err
			},
			Item: func(r connect.Record) (int, bool) {
				item, err := strconv.Atoi(strings.TrimPrefix(r.Value.String(), "ž"))
				if err != nil {
					t.Error(err)
				}
				return item, true
			},
		}
	})
}

func TestSinkContract(t *testing.T) {
	t.Parallel()
	kithook.Wrap(t, synctest.Test)
	connecttest.TestSink(t, Sink, func(t *testing.T) connecttest.SinkSystem {
		f := newFixture(t)
		return connecttest.SinkSystem{
			Config: f.config,
			Record: func(item int) connect.Record { return recordsOf(int64(item))[0] },
			Read: func(context.Context) (items []int, err error) {
				for line := range strings.Lines(f.contents("app.log")) {
					item, err := strconv.Atoi(strings.TrimSuffix(line, "\n"))
					if err != nil {
						return nil, err
					}
					items = append(items, item)
				}
				return items, nil
			},
		}
	})
}
