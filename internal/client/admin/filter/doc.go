// Package filter selects records with an expression in the language of expr-lang.org, such as
//
//	value.amount > 100 && headers.region == "eu"
//
// An expression sees topic, partition, offset, timestamp (a time), timestamp_ms, key, value and
// headers. key and value are text, or nil for Kafka's null. With a field or an index (value.user.id,
// key[0]) they are read as JSON, and a field that is missing at any depth is nil. headers maps a name
// to the text of its last occurrence.
//
// JSON is parsed only when evaluation reaches a field, and only that field is decoded. An integer
// that fits in 64 signed bits is exact. A larger one is the text of its digits, so that it is never
// rounded into a match.
//
// The size of an expression and the time of its loops are limited, and the functions that could get
// around those limits are left out. CompileBounded also limits its memory, its regular expressions
// and the time of every function and operator.
//
// CompileSearch also takes plain text, and looks for it in the key, the value and the headers.
//
// The package has no goroutines and no files. A Filter is safe for concurrent use.
package filter
