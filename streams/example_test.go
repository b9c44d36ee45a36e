package streams_test

import (
	"fmt"
	"strings"

	"github.com/moldau/moldau/streams"
)

var (
	lines  = streams.NewTopic("lines", streams.String, streams.String)
	counts = streams.NewTopic("counts", streams.String, streams.Int64)
)

func wordCount(b *streams.Builder) {
	words := streams.FlatMapValues(streams.From(b, lines), strings.Fields)
	byWord := streams.KeyBy(words, func(_, word string) string { return word })
	byWord.Count("word-counts").Stream().To(counts)
}

func ExampleDescribe() {
	description, err := streams.Describe(wordCount)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Print(description)
	// Output:
	// sub-topology 0
	//   source#0 <- topic lines
	//   flat-map-values#1 <- source#0
	//   key-by#2 <- flat-map-values#1
	//   repartition#3 <- key-by#2 -> internal topic word-counts-repartition
	// sub-topology 1
	//   source#4 <- internal topic word-counts-repartition
	//   word-counts (aggregate) <- source#4 [store word-counts]
	//   to-stream#6 <- word-counts
	//   sink#7 <- to-stream#6 -> topic counts
}
