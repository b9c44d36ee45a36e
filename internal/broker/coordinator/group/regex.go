package group

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// regexInstructionsMax bounds an expression, so that one that takes long for each name is refused. It is as long as a string may be: clients
	// make one expression of all patterns that an application has.
	regexInstructionsMax = math.MaxInt16

	// regexWrittenOutMax is from where on an expression is not even compiled to count its instructions. What can be left out of one without
	// repetitions is less than its length.
	regexWrittenOutMax = 3 * regexInstructionsMax

	// regexPause is the least time between two resolutions of the expressions of a group.
	regexPause = 10 * time.Second
	// regexRefusalTime is how long heartbeats fail for an expression that matches too much, before it is tried again.
	regexRefusalTime = time.Minute

	// regexStepsMax bounds one Tick: instructions of expressions times bytes of names, but for one match more. It is about 10 ms.
	regexStepsMax = 2 << 20
	// regexCompileSteps is how many of them it takes to compile an instruction.
	regexCompileSteps = 32
	// regexTickMs is between two such, for other requests.
	regexTickMs = 10
)

// resolvedRegex is what a regular expression of a group stands for.
type resolvedRegex struct {
	topics      []string // in order
	version     int64    // the offset of the metadata
	timestampMs int64
}

// regexUnicodeMax is how often an expression may go beyond ASCII, which names of topics do not: a class (\pL) takes kilobytes, and a range
// milliseconds where letter case does not count, before anything can be counted.
const regexUnicodeMax = 100

// beyondASCII returns how often a pattern names a class of Unicode or a letter that is not ASCII, or may do so.
func beyondASCII(pattern string) (n int) {
	for i, r := range pattern {
		if r > unicode.MaxASCII || r == '\\' && i+1 < len(pattern) && strings.IndexByte("pPx01234567", pattern[i+1]) >= 0 {
			n++
		}
	}
	return n
}

type compiledRegex struct {
	*regexp.Regexp
	steps  int    // for a byte of a name
	prefix string // of every name that matches
}

// compileRegex compiles an expression, which has to match the whole name of a topic. Its syntax is RE2's, which has
// nothing that takes longer than its own length for each byte of a name.
func compileRegex(pattern string) (*compiledRegex, error) {
	invalid := func(why any) error {
		return refuse(kerr.InvalidRegularExpression, fmt.Sprintf("SubscribedTopicRegex `%s` is not a valid regular expression: %v.", pattern, why))
	}
	if n := beyondASCII(pattern); n > regexUnicodeMax {
		return nil, invalid(fmt.Sprintf("it has %d non-ASCII characters or classes; the limit is %d", n, regexUnicodeMax))
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, invalid(err.(*syntax.Error).Code)
	}
	if n := writtenOut(parsed); n > regexWrittenOutMax {
		return nil, invalid(fmt.Sprintf("it compiles to about %d instructions; the limit is %d", n, regexInstructionsMax))
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, invalid(err)
	}
	if n := len(program.Inst); n > regexInstructionsMax {
		return nil, invalid(fmt.Sprintf("it compiles to %d instructions; the limit is %d", n, regexInstructionsMax))
	}
	re, err := regexp.Compile(`^(?:` + pattern + `)$`)
	if err != nil {
		return nil, invalid(err)
	}
	return &compiledRegex{Regexp: re, steps: len(program.Inst), prefix: prefixOf(program)}, nil
}

// prefixOf returns the letters that a program demands before its first choice. Unlike Prog.Prefix, it looks past a ^.
func prefixOf(program *syntax.Prog) string {
	var prefix []rune
	for i := &program.Inst[program.Start]; ; i = &program.Inst[i.Out] {
		switch i.Op {
		case syntax.InstRune1:
			prefix = append(prefix, i.Rune[0])
		case syntax.InstNop, syntax.InstCapture, syntax.InstEmptyWidth:
		default:
			return string(prefix)
		}
	}
}

// writtenOut returns about how many instructions an expression has when each repetition is written out, which is how it is compiled.
func writtenOut(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += writtenOut(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return n
}

// regexCheck is when and of what metadata the expressions of a group were last resolved.
type regexCheck struct {
	offset ids.Offset // if it is known only from the records
	ms     int64

	// Otherwise:
	inputs   *regexInputs
	refusals map[string]error // by expression
}

// regexInputs is what a resolution depends on. Most changes of the metadata leave it as it is.
type regexInputs struct {
	topicsSum uint64
	acls      *acl.Set
}

// holds tells whether another resolution would have the same result.
func (c *regexCheck) holds(img *metadata.Image, client *Request) bool {
	if c.inputs == nil {
		return c.offset == img.Offset
	}
	return len(c.refusals) == 0 && *c.inputs == regexInputs{topicsSum: img.TopicsSum(), acls: client.ACLs}
}

// regexMatcher is a resolution under way, which goes on with every Tick.
type regexMatcher struct {
	img     *metadata.Image
	matches []patternMatches
	at      int             // the one that is being matched
	re      *compiledRegex  // its expression: the others take no memory; nil: not compiled yet
	next    string          // the topic to go on with
	refused func(err error) // is told of an expression that stands for no topic, as another release let it in

	mayDescribe func(topic string) bool // see Request.MayDescribe
	acls        *acl.Set
}

type patternMatches struct {
	pattern string
	topics  []string
}

func regexTimerKey(group string) timerKey { return timerKey{kind: regexTimer, group: group} }

// lastResolved returns when the expressions were last resolved. After a load the records say, but for those of a coordinator whose clock was ahead. So they
// do where an expression is new, which does not wait for having looked whether there is anything new about others.
func (g *consumerGroup) lastResolved(isNew bool, nowMs int64) regexCheck {
	var last regexCheck
	if !isNew {
		last = g.matched
	}
	for _, r := range g.resolved {
		if r.timestampMs > last.ms && r.timestampMs <= nowMs {
			last = regexCheck{offset: ids.Offset(r.version), ms: r.timestampMs}
		}
	}
	return last
}

// refreshRegexes begins to resolve the expressions of the changed group where one is new, or the topics are not
// those of the last time, or that was long ago; but not too often. Java: maybeUpdateRegularExpressions.
func (s *Shard) refreshRegexes(ev *event, c *groupChange, client *Request) {
	g := c.group
	regexes := c.regexes()
	if len(regexes) == 0 || g.matching != nil {
		return
	}
	isNew := slices.ContainsFunc(slices.Collect(maps.Keys(regexes)), func(pattern string) bool { return g.resolved[pattern] == nil })
	nowMs := ev.now.UnixMilli()
	last := g.lastResolved(isNew, nowMs)
	if nowMs <= last.ms+regexPause.Milliseconds() && nowMs >= last.ms {
		return
	}
	if !isNew && last.holds(s.image(), client) && nowMs <= last.ms+int64(s.cfg().ConsumerRegexRefreshIntervalMs) {
		return
	}
	patterns := slices.Sorted(maps.Keys(regexes))
	ev.after(func() { s.beginMatching(g.name, patterns, client, ev.now) })
}

func (s *Shard) beginMatching(group string, patterns []string, client *Request, now time.Time) {
	g := s.consumer(group)
	if g == nil {
		return
	}
	m := &regexMatcher{img: s.image(), mayDescribe: client.MayDescribe, acls: client.ACLs, refused: func(err error) {
		s.logger.Warn("invalid subscription regex; it matches no topics", "group", group, "err", err)
	}}
	for _, pattern := range patterns {
		m.matches = append(m.matches, patternMatches{pattern: pattern})
	}
	g.matching = m
	s.timers.schedule(regexTimerKey(group), now, 0)
}

// run matches names until it has done enough for now. It tells whether it is done with all.
func (m *regexMatcher) run() bool {
	left := regexStepsMax
	for ; m.at < len(m.matches); m.at++ {
		p := &m.matches[m.at]
		if m.re == nil {
			if left <= 0 {
				return false
			}
			var err error
			if m.re, err = compileRegex(p.pattern); err != nil {
				m.refused(err)
				continue
			}
			left -= regexCompileSteps * m.re.steps
			m.next = m.re.prefix
		}
		for t := range m.img.TopicsFrom(m.next) {
			if !strings.HasPrefix(t.Name, m.re.prefix) {
				break
			}
			if left <= 0 {
				m.next = t.Name
				return false
			}
			left -= (m.re.steps + 1) * len(t.Name)
			if m.re.MatchString(t.Name) && (m.mayDescribe == nil || m.mayDescribe(t.Name)) {
				p.topics = append(p.topics, t.Name)
			}
		}
		m.re = nil
	}
	return true
}

// expireRegex goes on with the resolution of a group, and at its end has the group follow.
// Java: handleRegularExpressionsResult.
func (s *Shard) expireRegex(ev *event, g *consumerGroup) {
	if g.matching == nil {
		return
	}
	if !g.matching.run() {
		s.timers.schedule(regexTimerKey(g.name), ev.now, regexTickMs)
		return
	}
	m := g.matching
	g.matching = nil
	check := regexCheck{ms: ev.now.UnixMilli(), inputs: &regexInputs{topicsSum: m.img.TopicsSum(), acls: m.acls}, refusals: make(map[string]error)}
	ev.after(func() { g.matched = check })
	c := &groupChange{group: g, resolved: make(map[string]*resolvedRegex)}
	changed := false
	for _, p := range m.matches {
		if g.regexes[p.pattern] == 0 {
			continue
		}
		now := &resolvedRegex{topics: p.topics, version: int64(m.img.Offset), timestampMs: ev.now.UnixMilli()}
		before := g.resolved[p.pattern]
		if before != nil && slices.Equal(before.topics, p.topics) && now.timestampMs <= before.timestampMs+int64(s.cfg().ConsumerRegexRefreshIntervalMs) {
			continue // it need not be written that nothing is new
		}
		if err := s.writeResolved(ev, g, p.pattern, now); err != nil {
			check.refusals[p.pattern] = err
			continue
		}
		c.resolved[p.pattern] = now
		changed = changed || !slices.Equal(topicsOf(before), p.topics)
	}
	// Whoever has taken to an expression that matches nothing has given up what the others are to have.
	orphans := g.targetEpoch == g.epoch && !c.covered(s.image())
	if hash := s.metadataHash(c.topicNames()); changed || orphans || hash != g.metadataHash {
		s.bump(ev, g, hash, "the topics that match a subscription regex changed")
	}
}

// writeResolved returns a refusal if the topics do not fit the event's batch, together with a new epoch.
func (s *Shard) writeResolved(ev *event, g *consumerGroup, pattern string, resolved *resolvedRegex) error {
	r := g.regexRecord(pattern, resolved)
	trial := event{bytes: ev.bytes}
	trial.write(r, g.epochRecord(g.epoch+1, math.MaxInt64))
	if trial.fits(s.limit()) {
		ev.write(r)
		return nil
	}
	s.logger.Warn("a subscription regex matches too many topics; its members get an error", "group", g.name, "topics", len(resolved.topics))
	return refuse(kerr.InvalidRegularExpression, fmt.Sprintf("SubscribedTopicRegex matches %d topics, whose names do not fit in a batch of %d bytes; "+
		"narrow it, or raise max.message.bytes of __consumer_offsets and retry in a minute.", len(resolved.topics), s.limit()))
}

func topicsOf(r *resolvedRegex) []string {
	if r == nil {
		return nil
	}
	return r.topics
}
