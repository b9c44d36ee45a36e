package oracle

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loggers changes the level of the root, the one logger that every broker has. It leaves it at ERROR, where the recorded broker began.
func (s *suite) loggers() {
	const loggers = kmsg.ConfigResourceTypeBrokerLogger
	node := strconv.Itoa(int(s.d.node))
	look := func(what string) {
		req := describe(loggers, node, "root", "no.such.logger")
		req.IncludeSynonyms, req.IncludeDocumentation = true, true
		s.good(4, "the root logger after "+what, req)
	}
	for _, level := range []string{"TRACE", "DEBUG", "INFO", "FATAL", "WARN"} {
		s.good(1, "log "+level, alter(loggers, node, change{"root", set, level}))
		look(level)
	}
	only := alter(loggers, node, change{"root", set, "INFO"})
	only.ValidateOnly = true
	s.good(1, "log INFO, validate only", only)
	s.good(1, "no logger", alter(loggers, node))
	for _, c := range []struct {
		what string
		req  *kmsg.IncrementalAlterConfigsRequest
	}{
		{"a logger that is not there", alter(loggers, node, change{"no.such.logger", set, "INFO"})},
		{"a logger that is there and one that is not", alter(loggers, node, change{"root", set, "INFO"}, change{"no.such.logger", set, "INFO"})},
		{"no level", alter(loggers, node, change{"root", set, "(null)"})},
		{"a level that is none", alter(loggers, node, change{"root", set, "LOUD"})},
		{"a level in small letters", alter(loggers, node, change{"root", set, "info"})},
		{"a logger twice", alter(loggers, node, change{"root", set, "INFO"}, change{"root", set, "INFO"})},
		{"no level for the root logger", alter(loggers, node, change{"root", del, "(null)"})},
		{"no level for a logger that is not there", alter(loggers, node, change{"no.such.logger", del, "(null)"})},
		{"append to a level", alter(loggers, node, change{"root", add, "INFO"})},
		{"subtract from a level", alter(loggers, node, change{"root", subtract, "WARN"})},
		{"an unknown operation on a logger", alter(loggers, node, change{"root", 9, "INFO"})},
		{"loggers twice", twice(alter(loggers, node, change{"root", set, "INFO"}))},
		{"loggers of another broker", alter(loggers, "77", change{"root", set, "INFO"})},
		{"loggers of a broker that is no number", alter(loggers, "first", change{"root", set, "INFO"})},
		{"loggers of no broker", alter(loggers, "", change{"root", set, "INFO"})},
	} {
		s.bad(1, c.what, c.req)
	}
	look("refusals")
	s.bad(4, "loggers of a broker that is no number", describe(loggers, "first"))
	s.bad(4, "loggers of no broker", describe(loggers, ""))
	both := alter(loggers, node, change{"root", set, "ERROR"})
	both.Resources = append(both.Resources, alter(kmsg.ConfigResourceTypeTopic, s.topic("nosuch"), change{"retention.ms", set, "1"}).Resources...)
	s.good(0, "a logger, and a topic that is not there", both)
	look("ERROR")
}
