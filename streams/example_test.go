package streams_test

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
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

func ExampleNew() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	app, err := streams.New("wordcount", wordCount, streams.Brokers("localhost:9092"), streams.ExactlyOnce())
	if err == nil {
		err = app.Run(ctx)
	}
	if err != nil {
		fmt.Println(err)
	}
}

func ExampleStream_Count() {
	d := streamstest.New(exampleT{}, wordCount)
	streamstest.Input(d, lines).Send("", "to be or not to be")
	fmt.Println(streamstest.Latest(streamstest.Output(d, counts)))
	// Output: map[be:2 not:1 or:1 to:2]
}

// An aggregate of a type of your own needs a serde, because it is stored.
func ExampleAggregate() {
	type mean struct{ Sum, N float64 }
	readings := streams.NewTopic("readings", streams.String, streams.Float64)
	means := streams.NewTopic("means", streams.String, streams.Float64)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		streams.Register(b, streams.JSON[mean]())
		sums := streams.Aggregate(streams.From(b, readings), "sums", func(m mean, _ string, v float64) mean {
			return mean{m.Sum + v, m.N + 1}
		})
		streams.MapValues(sums.Stream(), func(m mean) float64 { return m.Sum / m.N }).To(means)
	})
	for _, v := range []float64{10, 20, 60} {
		streamstest.Input(d, readings).Send("sensor", v)
	}
	fmt.Println(streamstest.Output(d, means).Values())
	// Output: [10 15 30]
}

// The number of users in each city follows them when they move.
func ExampleGroupBy() {
	cities := streams.NewTopic("city-of-user", streams.String, streams.String)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		users := streams.TableFrom(b, cities, "users")
		streams.GroupBy(users, func(user, city string) (string, string) { return city, user }).Count("residents").Stream().To(counts)
	})
	in := streamstest.Input(d, cities)
	in.Send("user-1", "Prague")
	in.Send("user-2", "Prague")
	in.Send("user-1", "Brno")
	fmt.Println(streamstest.Latest(streamstest.Output(d, counts)))
	// Output: map[Brno:1 Prague:1]
}

// A processor drops the records whose key it has seen within a day.
func ExampleProcessValues() {
	seen := streams.NewKeyValueStore("seen", streams.String, streams.Int, streams.TTL(24*time.Hour))
	unique := streams.NewTopic("unique", streams.String, streams.String)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		streams.ProcessValues(streams.From(b, lines), "deduplicate", func(c *streams.Context[string, string]) streams.Processor[string, string] {
			store := seen.In(c)
			return func(r streams.Record[string, string]) error {
				if _, duplicate := store.Get(r.Key); !duplicate {
					store.Put(r.Key, 1)
					c.Forward(r)
				}
				return nil
			}
		}, seen).To(unique)
	})
	in := streamstest.Input(d, lines)
	in.Send("id-1", "first")
	in.Send("id-1", "again")
	in.SendAt(d.Now().Add(48*time.Hour), "id-1", "two days later")
	fmt.Printf("%q\n", streamstest.Output(d, unique).Values())
	// Output: ["first" "two days later"]
}
