package scale

import "flag"

var large = flag.Bool("large", false, "simulate up to 200 brokers and a million partitions")

// sizes returns clusters of a few large topics, and of very many small ones.
func sizes() []Size {
	if !*large {
		return []Size{{Brokers: 9, Topics: 2, Partitions: 300}, {Brokers: 9, Topics: 150, Partitions: 4}}
	}
	return []Size{
		{Brokers: 200, Topics: 20, Partitions: 5000},
		{Brokers: 200, Topics: 200, Partitions: 5000},
		{Brokers: 200, Topics: 25_000, Partitions: 4},
		{Brokers: 200, Topics: 250_000, Partitions: 4},
	}
}
