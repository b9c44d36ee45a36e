package services

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestTimeRangeFindsOrNamesLateRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Topic("t", 1, "retention.ms=-1"))
		f := newRecordsFixture(t, cluster, api.Config{}, nil)
		writeLate := func(value string, after int) {
			var all []*kgo.Record
			for range after {
				all = append(all, &kgo.Record{Topic: "t", Timestamp: time.UnixMilli(9000)})
			}
			all = append(all, &kgo.Record{Topic: "t", Value: []byte(value), Timestamp: time.UnixMilli(1000)})
			cluster.Produce(all...)
		}
		const query = "?from=oldest&until=@2000"
		writeLate("near", 3000)
		if page := f.page("t/records" + query); strings.Join(valueTexts(page.Records), " ") != "near" || len(page.Warnings) > 0 {
			t.Errorf("the page is %+v", page)
		}
		writeLate("far", 100_000)
		f.expect(200, "t/records"+query, "", "not searched for in t-0 from offset 2000")
		if lines := f.expect(200, "t/export"+query, "", `"far"`); strings.Count(lines, "\n") != 2 {
			t.Errorf("the export is %.500s", lines)
		}
	})
}
