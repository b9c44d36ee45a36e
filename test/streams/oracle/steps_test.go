package oracle

import (
	"fmt"

	"github.com/moldau/moldau/streams"
)

// The functions that the cases share, as in java/Steps.java.

type (
	stringStream = streams.Stream[string, string]
	stringTable  = streams.Table[string, string]
)

var out = topic("out")

func topic(name string) streams.Topic[string, string] {
	return streams.NewTopic(name, streams.String, streams.String)
}

func stream(b *streams.Builder, name string) stringStream { return streams.From(b, topic(name)) }

func table(b *streams.Builder, name string) stringTable {
	return streams.TableFrom(b, topic(name), name+"-table")
}

// output writes a table's updates to "out".
func output[V any](t streams.Table[string, V]) {
	streams.MapValues(t.Stream(), func(v V) string { return fmt.Sprint(v) }).To(out)
}

// digit returns the last character of a value, which serves as a second key.
func digit(_, value string) string { return value[len(value)-1:] }

func even(_, value string) bool { return value[len(value)-1]%2 == 0 }

// concat concatenates, and keeps the last 12 characters.
func concat(aggregate, value string) string {
	all := aggregate + value
	return all[max(0, len(all)-12):]
}
