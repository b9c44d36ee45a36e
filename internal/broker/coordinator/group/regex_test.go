package group

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	goruntime "runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/acl"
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
		_, err := compileRegex(pattern)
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
	re, err := compileRegex(strings.Join(patterns, "|"))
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
	h.shard.beginMatching("g", patterns, new(Request), h.now)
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

func TestMatchingByPrefixEqualsAScan(t *testing.T) {
	names := []string{"A", "Ab", "a", "a.b", "aB", "aa", "ab", "aba", "abb", "b", "ba", "bb"}
	img, r := imageOf(t, 1, names, nil, nil), rand.New(rand.NewPCG(1, 2))
	tokens := []string{"a", "a", "b", "B", `\.`, ".*", ".*", "?", "*", "+", "|", "^", "$", "(", ")", "(?i)", "[ab]", "[aA]", "{0}", `\b`}
	for range 5000 {
		pattern := ""
		for range 1 + r.IntN(6) {
			pattern += tokens[r.IntN(len(tokens))]
		}
		if _, err := regexp.Compile(pattern); err != nil {
			continue
		}
		plain := regexp.MustCompile("^(?:" + pattern + ")$")
		want := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !plain.MatchString(name) })
		m := regexMatcher{img: img, matches: []patternMatches{{pattern: "b"}, {pattern: pattern}}}
		if !m.run() || !slices.Equal(m.matches[1].topics, want) {
			t.Fatalf("%s matches %v, want %v", pattern, m.matches[1].topics, want)
		}
	}
}

// regexGroup returns a group whose member "m" has joined with an expression for all topics.
func regexGroup(t *testing.T, topics []string, batchMax int) (h *harness, heartbeat func() *Request) {
	h = newHarness(t)
	h.image, h.batchMax = imageOf(t, 1, topics, nil, nil), batchMax
	join := beating("m", 0)
	join.SubscribedTopicNames, join.SubscribedTopicRegex = []string{}, new(".*")
	h.handle(request(join))
	return h, func() *Request {
		h.wait(regexPause+time.Second, func() {})
		return request(beating("m", h.shard.consumer("g").members["m"].epoch))
	}
}

func TestOnlyTopicsAndACLsHaveARegexMatchedAgain(t *testing.T) {
	h, heartbeat := regexGroup(t, []string{"a:1"}, 1<<20)
	acls := new(acl.Set)
	for i, step := range []struct {
		topic string
		acls  *acl.Set
		want  bool
	}{{"a:2", nil, false}, {"b:2", nil, true}, {"b:2", acls, true}, {"b:3", acls, false}} {
		req := heartbeat()
		h.image, req.ACLs = imageOf(t, h.image.Offset+1, []string{step.topic}, nil, nil), step.acls
		h.handle(req)
		if got := h.shard.consumer("g").matching != nil; got != step.want {
			t.Errorf("step %d: matched again: %t", i, got)
		}
	}
}

func TestRegexThatMatchesTooMuchIsRefusedUntilItFits(t *testing.T) {
	var topics []string
	for i := range 20 {
		topics = append(topics, fmt.Sprint(i, strings.Repeat("x", 200), ":1"))
	}
	h, heartbeat := regexGroup(t, topics, 2000)
	var last *kmsg.ConsumerGroupHeartbeatResponse
	h.onReply = func(_ runtime.Ticket, response any) { last = response.(*kmsg.ConsumerGroupHeartbeatResponse) }
	h.handle(heartbeat())
	if last.ErrorCode != kerr.InvalidRegularExpression.Code || !strings.Contains(*last.ErrorMessage, "matches 20 topics") {
		t.Fatalf("the response is %+v", last)
	}
	h.batchMax = 1 << 20
	h.wait(regexRefusalTime, func() {})
	join := beating("m", 0)
	join.SubscribedTopicRegex = new(".*")
	h.handle(request(join))
	h.handle(heartbeat())
	if last.Assignment == nil || len(last.Assignment.Topics) != len(topics) {
		t.Errorf("with a higher limit, the response is %+v", last)
	}
}
