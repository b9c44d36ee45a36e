package broker

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/moldau/moldau/test/harness/wait"
)

// series has values by name and labels, as the text format writes them.
type series map[string]float64

// absent is the expected value of a series that must not exist.
var absent = math.Inf(-1)

func scrape(t *testing.T, b *Broker) series {
	t.Helper()
	return scrapeURL(t, b.HTTPURL())
}

func scrapeURL(t *testing.T, url string) series {
	t.Helper()
	status, body, err := httpGet(url + "/metrics")
	if err != nil || status != http.StatusOK {
		t.Fatalf("scraping %s: status %d, %v", url, status, err)
	}
	s := series{}
	for line := range strings.Lines(string(body)) {
		if at := strings.LastIndexByte(line, ' '); line[0] != '#' {
			if s[line[:at]], err = strconv.ParseFloat(strings.TrimSpace(line[at:]), 64); err != nil {
				t.Fatalf("line %q: %v", line, err)
			}
		}
	}
	return s
}

// scrapeAll adds up the series of the nodes that are not nil.
func scrapeAll(t *testing.T, nodes ...*Broker) series {
	t.Helper()
	sum := series{}
	for _, b := range nodes {
		if b != nil {
			for name, value := range scrape(t, b) {
				sum[name] += value
			}
		}
	}
	return sum
}

func (s series) differences(want series) (err error) {
	for name, value := range want {
		got, exists := s[name]
		if !exists {
			got = absent
		}
		if got != value {
			err = errors.Join(err, fmt.Errorf("%s is %v, want %v (%v is absent)", name, got, value, absent))
		}
	}
	return err
}

func (s series) expect(t *testing.T, want series) {
	t.Helper()
	if err := s.differences(want); err != nil {
		t.Error(err)
	}
}

func awaitSum(t *testing.T, want series, nodes ...*Broker) {
	t.Helper()
	wait.NoError(t, paced(func() error { return scrapeAll(t, nodes...).differences(want) }))
}

// awaitAbove waits until a series is finite and above a value, and returns it.
func awaitAbove(t *testing.T, b *Broker, name string, low float64) (got float64) {
	t.Helper()
	wait.NoError(t, paced(func() error {
		if got = scrape(t, b)[name]; got > low && !math.IsInf(got, 0) {
			return nil
		}
		return fmt.Errorf("%s is %v, want more than %v", name, got, low)
	}))
	return got
}
