package handler

// mentionsMax is how often one request has the same thing described. Apache Kafka answers every mention; but a few bytes can
// name what takes many to describe, and no client has a use for more.
const mentionsMax = 3

// again returns what tells whether a key was mentioned often enough before.
func again[K comparable]() func(K) bool {
	mentions := make(map[K]int)
	return func(key K) bool {
		mentions[key]++
		return mentions[key] > mentionsMax
	}
}
