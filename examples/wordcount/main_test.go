package main

import (
	"maps"
	"testing"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

func TestWordCount(t *testing.T) {
	d := streamstest.New(t, wordCount("lines", "counts"), streamstest.Partitions(3))
	lines := streamstest.Input(d, streams.NewTopic("lines", streams.String, streams.String))
	lines.Send("", "to be  or\tnot\r")
	lines.Send("", "")
	lines.Send("", " to be")

	got := streamstest.Latest(streamstest.Output(d, streams.NewTopic("counts", streams.String, streams.String)))
	if want := map[string]string{"to": "2", "be": "2", "or": "1", "not": "1"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
