package group

import (
	"fmt"
	goruntime "runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An expression that is refused for its size is not compiled to learn that: every heartbeat can bring one.
func TestCostlyExpressionIsNotCompiled(t *testing.T) {
	for _, pattern := range []string{
		"(" + strings.Repeat("a", 3000) + "){1000}",
		"((" + strings.Repeat("[ab]c*", 600) + "){10,}d){1,100}",
		strings.Repeat(`\pL`, 10_000),
		strings.Repeat(`\PL`, 10_000),
		"(?i)" + strings.Repeat("[B-\U0001e943]", 4000),
		"(?i)" + strings.Repeat(`[B-\x{1e943}]`, 2300),
	} {
		var before, after goruntime.MemStats
		goruntime.ReadMemStats(&before)
		_, _, err := compileRegex(pattern)
		goruntime.ReadMemStats(&after)
		if taken := after.TotalAlloc - before.TotalAlloc; errorCode(err) != kerr.InvalidRegularExpression.Code || taken > 4<<20 {
			t.Errorf("%.10s takes %d bytes: %.100v", pattern, taken, err)
		}
	}
}

// franz-go makes one expression of all that its application subscribes to.
func TestExpressionOfManyPatterns(t *testing.T) {
	var patterns []string
	for i := range 600 {
		patterns = append(patterns, fmt.Sprintf(`(?:^billing\.invoices-%d\.created$)`, i))
	}
	re, _, err := compileRegex(strings.Join(patterns, "|"))
	if err != nil {
		t.Fatal(err)
	}
	if !re.MatchString("billing.invoices-599.created") || re.MatchString("billing.invoices-600.created") {
		t.Error("it matches other names")
	}
}

// The steps of one Tick are bounded however many expressions a group has, and a name is matched with each of them once.
func TestMatchingEndsWithinATopic(t *testing.T) {
	h := newHarness(t)
	name := strings.Repeat("a", 200)
	h.image = imageOf(t, 1, []string{name + ":1", "b" + name + ":1"}, nil, nil)
	h.shard.groups["g"] = newConsumerGroup("g")
	var patterns []string
	for i := range 100 {
		patterns = append(patterns, fmt.Sprintf("b?a*|x{1000}%d", i))
	}
	h.shard.beginMatching("g", patterns, nil, h.now)
	m := h.shard.consumer("g").matching
	runs := 1
	for !m.run() {
		runs++
	}
	if steps := 2 * len(name) * 1000 * len(patterns); runs < steps/regexStepsMax {
		t.Errorf("%d steps were made in %d runs", steps, runs)
	}
	for _, p := range m.matches {
		if len(p.topics) != 2 {
			t.Fatalf("%s matches %d topics", p.pattern, len(p.topics))
		}
	}
}

// A heartbeat that brings nothing new costs the same however much the members of its group subscribe to.
func TestHeartbeatDoesNotCopySubscriptions(t *testing.T) {
	for _, pattern := range []string{"", "b.*"} {
		h, _ := groupOfThree(t)
		joined := beating("n", 0)
		for i := range 5000 {
			joined.SubscribedTopicNames = append(joined.SubscribedTopicNames, fmt.Sprint("topic", i))
		}
		joined.SubscribedTopicRegex = &pattern
		h.handle(request(joined))
		h.wait(time.Second, func() {})
		idle := request(beating("n", h.shard.consumer("g").members["n"].epoch))
		h.handle(idle)
		var before, after goruntime.MemStats
		goruntime.ReadMemStats(&before)
		h.shard.Handle(0, idle, h.now)
		goruntime.ReadMemStats(&after)
		if taken := after.TotalAlloc - before.TotalAlloc; taken > 100_000 {
			t.Errorf("a heartbeat takes %d bytes where a member subscribes to `%s`", taken, pattern)
		}
	}
}
