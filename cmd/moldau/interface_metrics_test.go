package main

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func (f facts) addMetric(name, kind string, labels []string) {
	f.add("metric "+name, "type="+kind)
	for _, label := range labels {
		f.add("metric "+name, "label="+label)
	}
}

var (
	word = regexp.MustCompile(`\w+`)

	catalogRow = regexp.MustCompile("(?m)^\\| `(moldau_\\w+)(.*?)` \\| (counter|gauge|histogram) \\|")
)

// describeNodeMetrics reads the tables that a test of internal/broker/metrics keeps equal to its catalog.
// A scrape would lack the metrics of everything that has not happened yet.
func describeNodeMetrics(t *testing.T, f facts) {
	page, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a release from before the metrics has none
		t.Fatal(err)
	}
	for _, row := range catalogRow.FindAllStringSubmatch(string(page), -1) {
		f.addMetric(row[1], row[3], word.FindAllString(row[2], -1))
	}
}

var workerMetricRow = regexp.MustCompile("(?m)^\\| `(moldau_connect_\\w+)\\{(.*?)\\}` \\|")

// describeWorkerMetrics reads the table that a test of internal/cli keeps equal to the worker's list.
// A scrape would lack the metrics of snapshots.
func describeWorkerMetrics(t *testing.T, f facts) {
	page, err := os.ReadFile("../../docs/reference/connect.md")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a release from before Connect has none
		t.Fatal(err)
	}
	for _, row := range workerMetricRow.FindAllStringSubmatch(string(page), -1) {
		for _, label := range word.FindAllString(row[2], -1) {
			f.add("metric "+row[1], "label="+label)
		}
	}
}

var (
	metricConstructor = regexp.MustCompile(`(?s)\.New(Counter|Gauge|Histogram|Summary)\w*\(prometheus\.\w+Opts\{\s*Name:\s*"(moldau_\w+)".*?\}(?:, \[\]string\{(.*?)\})?`)
	// counterCall matches counter(NAME, HELP, LABEL...).
	counterCall = regexp.MustCompile(`\bcounter\("(moldau_\w+)", "[^"]*"([^)]*)\)`)
)

// describeConnectorMetrics reads the source, because these connectors start only beside their servers.
func describeConnectorMetrics(t *testing.T, f facts) {
	eachSourceFile(t, "connect", func(text string) {
		for _, m := range metricConstructor.FindAllStringSubmatch(text, -1) {
			f.addMetric(m[2], strings.ToLower(m[1]), word.FindAllString(m[3], -1))
		}
		for _, m := range counterCall.FindAllStringSubmatch(text, -1) {
			f.addMetric(m[1], "counter", word.FindAllString(m[2], -1))
		}
	})
}

var (
	scrapedType  = regexp.MustCompile(`(?m)^# TYPE (moldau_\w+) (\w+)\n\w+(.*)$`)
	scrapedLabel = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
)

// describeScrape adds Moldau's metrics in Prometheus's text format, with the labels of the first sample of each.
func describeScrape(t *testing.T, f facts, scrape []byte) {
	families := scrapedType.FindAllStringSubmatch(string(scrape), -1)
	if len(families) == 0 {
		t.Fatalf("the scrape has no metric of Moldau:\n%s", scrape)
	}
	for _, family := range families {
		var labels []string
		for _, label := range scrapedLabel.FindAllStringSubmatch(family[3], -1) {
			labels = append(labels, label[1])
		}
		f.addMetric(family[1], family[2], labels)
	}
}
