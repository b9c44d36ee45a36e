package integration

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/resident"
	"github.com/moldau/moldau/streams/internal/restore"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/test/harness/virtual"
)

var modelSeeds = flag.Uint64("model-seeds", 16, "the number of seeds of TestDeploymentModel in its long form")

// TestDeploymentModel applies random deployments and slips between the runs of an application. After
// each, the results are the model's, or the application refuses and the test follows its advice.
func TestDeploymentModel(t *testing.T) {
	t.Parallel()
	seeds, rounds := *modelSeeds, 12
	if testing.Short() {
		seeds, rounds = 3, 6
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				m := newModel(t, seed)
				m.run()
				for range rounds {
					for range 1 + m.random.IntN(3) {
						m.slip()
					}
					m.run()
				}
			})
		})
	}
}

// The kinds of steps. Beside them, the application copies in to out, and reads prices.
const (
	byKey   = "by-key"   // counts the keys of in
	byGroup = "by-group" // counts the groups in the values of in, behind a repartition topic
	rows    = "rows"     // is the table of prices
)

type modelStep struct {
	kind       string
	generation int
	deployed   bool
	ran        bool // it was deployed in the last run
	ttl        bool
	partitions int // of an explicit Repartition, or 0
	// state is what its store must have, or nil if the store is new.
	state map[string]string
	// changelogDeleted is set until the next run.
	changelogDeleted bool
}

func (s *modelStep) name() string { return fmt.Sprint(s.kind, "-", s.generation) }

func (s *modelStep) rename() {
	*s = modelStep{kind: s.kind, generation: s.generation + 1, deployed: true, ttl: s.ttl}
}

func (s *modelStep) apply(r *kgo.Record) {
	key := string(r.Key)
	switch {
	case (r.Topic == "prices") != (s.kind == rows):
	case s.kind == rows && r.Value == nil:
		delete(s.state, key)
	case s.kind == rows:
		s.state[key] = string(r.Value)
	default:
		if s.kind == byGroup {
			key = groupOf(key, string(r.Value))
		}
		n, _ := strconv.Atoi(s.state[key])
		s.state[key] = strconv.Itoa(n + 1)
	}
}

func groupOf(_, value string) string { return value[:1] }

type model struct {
	*env
	random *rand.Rand
	steps  []*modelStep
	dir    string
	copies *output

	partitions int           // of in
	grown      bool          // in has records that were placed on fewer partitions
	processed  []*kgo.Record // those of in and prices that exist
	pending    []*kgo.Record
	copied     []string
	serial     int

	// These describe what has happened since the last run.
	mayRefuse  bool
	dirDeleted bool
	accepted   []string
}

func newModel(t *testing.T, seed uint64) *model {
	e := newEnv(t, 2, embedded.Topic("prices", 2))
	m := &model{env: e, random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), copies: e.output("out"), partitions: 2}
	for _, kind := range []string{byKey, byGroup, rows} {
		m.steps = append(m.steps, &modelStep{kind: kind, deployed: m.random.IntN(4) > 0})
	}
	return m
}

func (m *model) define(b *streams.Builder) {
	events, priced := streams.From(b, in), streams.From(b, prices)
	events.To(out)
	for _, s := range m.steps {
		if !s.deployed {
			continue
		}
		var opts []streams.StoreOption
		if s.ttl {
			opts = append(opts, streams.TTL(1000*time.Hour))
		}
		if s.kind == rows {
			priced.ToTable(s.name(), opts...)
			continue
		}
		input := events
		if s.kind == byGroup {
			input = streams.KeyBy(input, groupOf)
		}
		if s.partitions > 0 {
			input = input.Repartition(s.name()+"-kept", s.partitions)
		}
		input.Count(s.name(), opts...)
	}
}

// slip changes the program or its surroundings.
func (m *model) slip() {
	s := m.steps[m.random.IntN(len(m.steps))]
	switch choice := m.random.IntN(14); choice {
	case 0, 1, 2:
		m.Log("toggling", s.name())
		s.deployed = !s.deployed
		m.mayRefuse = m.mayRefuse || s.deployed
	case 3:
		m.Log("toggling the TTL of", s.name())
		s.ttl, m.mayRefuse = !s.ttl, true
	case 4:
		m.Log("growing in")
		m.partitions, m.mayRefuse = m.partitions+1, true
		m.grown = true
		m.growTopic("in", m.partitions)
	case 5:
		m.replaceInput()
	case 6, 7:
		m.Log("stopping for a month")
		m.expireOffsets()
		m.ageStateDirectory()
	case 8:
		m.Log("deleting the state directory")
		m.dir, m.dirDeleted = m.TempDir(), true
	case 9, 10:
		s.changelogDeleted = m.deleteInternal("app-"+s.name()+"-changelog") || s.changelogDeleted
	case 11:
		m.deleteInternal("app-" + s.name() + "-repartition")
		m.deleteInternal("app-" + s.name() + "-kept-repartition")
	case 12:
		m.deleteInternal(journal)
	case 13:
		m.deleteManifest()
	}
}

func (m *model) exists(topic string) bool {
	m.fresh()
	topics, err := m.Admin.ListTopics(m.Context())
	m.Must(err)
	return topics.Has(topic)
}

// deleteInternal never deletes both the journal and the manifest, after which nothing is known of
// earlier runs.
func (m *model) deleteInternal(topic string) bool {
	if !m.exists(topic) || topic == journal && !m.exists(manifest) {
		return false
	}
	m.Log("deleting", topic)
	m.deleteTopic(topic)
	m.mayRefuse = true
	return true
}

func (m *model) deleteManifest() {
	if m.exists(journal) {
		m.deleteInternal(manifest)
	}
}

func (m *model) replaceInput() {
	topic, partitions := "in", m.partitions
	if m.random.IntN(2) == 0 {
		topic, partitions = "prices", 2
	}
	m.Log("replacing", topic)
	m.replaceTopic(topic, partitions)
	m.grown = m.grown && topic != "in"
	m.processed = slices.DeleteFunc(m.processed, func(r *kgo.Record) bool { return r.Topic == topic })
	m.mayRefuse = true
}

func (m *model) ageStateDirectory() {
	db, err := disk.Open(m.dir, disk.Config{MemoryBytes: 4 << 20, Logger: discard})
	m.Must(err)
	copies, err := restore.NewLocal(db, resident.NewPool(state.NewBudget(0), 0)).Copies()
	m.Must(err)
	for p, c := range copies {
		aged := restore.Checkpoint{TopicID: c.Changelog, Time: time.Now().AddDate(0, -1, 0), Offsets: []int64{c.Offset}}
		m.Must(db.Backend(p.Store, p.Number).Apply(nil, aged.Encode()))
	}
	m.Must(db.Close())
}

func (m *model) produceSome() {
	for range 12 {
		m.serial++
		event := record("in", fmt.Sprint("key", m.random.IntN(10)), fmt.Sprint(m.random.IntN(5), "-", m.serial))
		price := record("prices", fmt.Sprint("key", m.random.IntN(30)), fmt.Sprint(m.serial))
		if m.random.IntN(4) == 0 {
			price.Value = nil
		}
		m.pending = append(m.pending, event, price)
	}
	m.Produce(m.pending...)
}

// run starts the application until it goes on, and checks its results.
func (m *model) run() {
	m.produceSome()
	for range 12 {
		options := []streams.Option{streams.ExactlyOnce(), streams.Accept(m.accepted...)}
		comparison := m.compare(m.define, options...)
		i := m.startIn(m.dir, m.define, options...)
		err := i.settle()
		if err == nil {
			m.advance()
			m.check(i)
			i.stop()
			return
		}
		m.Log("refused:", err)
		if !m.mayRefuse || comparison.OK() {
			m.Fatalf("the refusal was not to be expected; the comparison was\n%v", comparison)
		}
		advice, _, _ := strings.Cut(err.Error(), "\n")
		m.follow(advice)
	}
	m.Fatal("following the advice does not help")
}

var repartitionAdvice = regexp.MustCompile(`Repartition\(name, (\d+)\)`)

// follow takes one of the ways out that a refusal offers.
func (m *model) follow(advice string) {
	var id string
	if match := acceptOption.FindStringSubmatch(advice); match != nil {
		id = match[1]
	}
	kind, _, _ := strings.Cut(id, ":")
	var step *modelStep
	if i := slices.IndexFunc(m.steps, func(s *modelStep) bool { return strings.Contains(advice, s.name()) }); i >= 0 {
		step = m.steps[i]
	}
	mayReset := strings.Contains(advice, "moldau streams reset app")
	mayRename := step != nil && strings.Contains(advice, "rename")
	growth := repartitionAdvice.FindStringSubmatch(advice)
	switch {
	case mayReset && m.random.IntN(6) == 0:
		m.reset()
	case growth != nil:
		step.partitions, _ = strconv.Atoi(growth[1])
	case kind == "lost-positions":
		m.setOffsets()
	case kind == "lost-changelog" && m.dirDeleted:
		step.state, m.accepted = nil, append(m.accepted, id)
	case kind == "deleted-repartition", kind == "leftover-repartition", kind == "moved-keys" && strings.Contains(advice, "loses nothing"):
		m.accepted = append(m.accepted, id)
	case (kind == "replaced-topic" || kind == "missed-input" && step.kind != rows) && m.random.IntN(2) == 0:
		m.accepted = append(m.accepted, id)
	case mayRename:
		step.rename()
	case mayReset:
		m.reset()
	default:
		m.Fatal("the refusal offers no way out")
	}
	m.Logf("going on with %q and the steps %+v, %+v, %+v", m.accepted, m.steps[0], m.steps[1], m.steps[2])
}

func (m *model) reset() {
	m.Log(m.moldau("streams", "reset", "app"))
	m.fresh()
	m.pending, m.processed = slices.Concat(m.processed, m.pending), nil
	for _, s := range m.steps {
		s.state = nil
		// The refusal for the growth says this too, and so does the warning of misplaced keys.
		if s.kind == byKey && m.grown {
			s.partitions = m.partitions
		}
	}
}

// setOffsets sets the group's offsets to where the application stopped.
func (m *model) setOffsets() {
	m.fresh()
	ends, err := m.Admin.ListEndOffsets(m.Context())
	m.Must(errors.Join(err, ends.Error()))
	var offsets kadm.Offsets
	ends.Each(func(end kadm.ListedOffset) {
		for _, r := range m.pending {
			if r.Topic == end.Topic && r.Partition == end.Partition {
				end.Offset = min(end.Offset, r.Offset)
			}
		}
		if end.Topic == "in" || end.Topic == "prices" || strings.HasSuffix(end.Topic, "-repartition") {
			offsets.AddOffset(end.Topic, end.Partition, end.Offset, -1)
		}
	})
	m.Must(m.Admin.CommitAllOffsets(m.Context(), "app", offsets))
}

// advance gives the model what a run has processed.
func (m *model) advance() {
	for _, s := range m.steps {
		if s.changelogDeleted && !(s.ran && s.deployed) {
			s.state = nil
		}
		s.ran, s.changelogDeleted = s.deployed, false
		if !s.deployed {
			continue
		}
		records := m.pending
		if s.state == nil {
			s.state = map[string]string{}
			if s.kind == rows {
				records = slices.Concat(m.processed, m.pending)
			}
		}
		for _, r := range records {
			s.apply(r)
		}
	}
	for _, r := range m.pending {
		if r.Topic == "in" {
			m.copied = append(m.copied, string(r.Value))
		}
	}
	m.processed, m.pending = append(m.processed, m.pending...), nil
	m.mayRefuse, m.dirDeleted, m.accepted = false, false, nil
}

func (m *model) check(i *instance) {
	for _, s := range m.steps {
		got := map[string]string{}
		switch {
		case !s.deployed:
			continue
		case s.kind == rows:
			got = rowsOf[string](i, s.name())
		default:
			for key, n := range rowsOf[int64](i, s.name()) {
				got[key] = fmt.Sprint(n)
			}
		}
		if !maps.Equal(got, s.state) {
			m.Fatalf("store %s has\n%v, and the model\n%v", s.name(), got, s.state)
		}
	}
	got := m.copies.awaitValues(len(m.copied))
	slices.Sort(got)
	if slices.Sort(m.copied); !slices.Equal(got, m.copied) {
		m.Fatalf("the output is\n%v, and the model's\n%v", got, m.copied)
	}
}
