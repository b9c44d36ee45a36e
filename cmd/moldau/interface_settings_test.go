package main

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
)

// brokerConfig loads a single node's configuration with the given NAME=VALUE settings on top.
func brokerConfig(pairs ...string) (*config.Broker, error) {
	base, err := settings.ReadOverrides([]string{"node.id=1", "log.dirs=/data", "listeners=PLAINTEXT://127.0.0.1:9092"})
	if err != nil {
		return nil, err
	}
	overrides, err := settings.ReadOverrides(pairs)
	if err != nil {
		return nil, err
	}
	return config.New(base, overrides)
}

// describeSettings adds the name, type and default of every setting, and values that it accepts.
// These are the ones in released; if that is nil, they are searched for.
func describeSettings(t *testing.T, f, released facts) {
	base, err := brokerConfig()
	if err != nil {
		t.Fatal(err)
	}
	schema := config.NewSchema(func() *config.Broker { return base })
	describe := func(kind string, d config.Described, validate func(value string) error) string {
		subject := "setting " + kind + " " + d.Name
		f.add(subject, "type="+d.Type.String())
		var values []string
		if d.Value != nil {
			f.add(subject, "default="+*d.Value)
			values = append(values, *d.Value)
		}
		if released == nil {
			// A setting without effect accepts any text, and must still do so when it gets an effect.
			values = append(values, "?")
			values = append(values, candidateValues(d, validate)...)
		}
		for _, property := range released[subject] {
			if value, ok := strings.CutPrefix(property, "accepts="); ok {
				values = append(values, value)
			}
		}
		for _, value := range values {
			if validate(value) == nil {
				f.add(subject, "accepts="+value)
			}
		}
		return subject
	}
	for _, d := range base.DescribeTopic(nil, 1) {
		describe("topic", d, func(v string) error { return schema.ValidateTopic(map[string]string{d.Name: v}, new(int)) })
	}
	for _, d := range base.DescribeGroup(nil) {
		describe("group", d, func(v string) error { return schema.ValidateGroup(map[string]string{d.Name: v}) })
	}
	for _, d := range base.DescribeBroker() {
		subject := describe("broker", d, func(v string) error { _, err := brokerConfig(d.Name + "=" + v); return err })
		for property, clusterWide := range map[string]bool{"dynamic=broker": false, "dynamic=cluster": true} {
			if d.Value != nil && schema.ValidateBroker(clusterWide, map[string]string{d.Name: *d.Value}, new(int)) == nil {
				f.add(subject, property)
			}
		}
	}
}

var errorWord = regexp.MustCompile(`[\w.-]+`)

// candidateValues returns values that a setting may accept: the bounds of an integer, or else the
// words of its validation error, which lists the valid values.
func candidateValues(d config.Described, validate func(string) error) []string {
	switch d.Type {
	case config.Int, config.Short, config.Long:
		return integerBounds(d, func(n int64) bool { return validate(strconv.FormatInt(n, 10)) == nil })
	case config.Double:
		return []string{"0", "0.5", "1"}
	}
	err := validate("?")
	if err == nil { // free text
		return nil
	}
	return slices.DeleteFunc(errorWord.FindAllString(err.Error(), -1), func(word string) bool { return validate(word+"x") == nil })
}

// integerBounds returns the usual special values and the ends of the range around the default.
func integerBounds(d config.Described, accepts func(int64) bool) []string {
	values := []string{"-1", "0", "1"}
	start := int64(1)
	if d.Value != nil {
		start, _ = strconv.ParseInt(*d.Value, 10, 64)
	}
	for _, bad := range []int64{math.MinInt64, math.MaxInt64} {
		good := start
		if accepts(bad) {
			good = bad
		}
		for {
			middle := good&bad + (good^bad)>>1 // the average, without overflow
			if middle == good || middle == bad {
				break
			}
			if accepts(middle) {
				good = middle
			} else {
				bad = middle
			}
		}
		values = append(values, strconv.FormatInt(good, 10))
	}
	return values
}
