package oracle

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/harness/virtual"
)

var recording = flag.Bool("record", false, "write the broker's answers to testdata instead of comparing them")

// reference says that MOLDAU_BOOTSTRAP is Apache Kafka 4.4.0 itself: no difference is expected then.
var reference = os.Getenv("ORACLE_REFERENCE") != ""

// against runs test on the broker that an environment variable names, or else, in virtual time, on
// the one that start starts.
func against(t *testing.T, variable string, start func(*testing.T) string, test func(t *testing.T, address string)) {
	t.Parallel()
	if address := os.Getenv(variable); address != "" {
		test(t, address)
		return
	}
	if *recording || reference {
		t.Fatalf("%s has to name Apache Kafka", variable)
	}
	virtual.Test(t, func(t *testing.T) { test(t, start(t)) })
}

func TestEveryServedVersionAnswersAsKafka(t *testing.T) {
	against(t, "MOLDAU_BOOTSTRAP", startBroker, func(t *testing.T, address string) {
		s := newSuite(t, address)
		s.run()
		s.checkPairs()
		s.checkRecording("testdata", slices.Collect(maps.Keys(versions)), differences)
	})
}

// checkRecording compares the entries with the recordings of these APIs in dir, or records them there.
func (s *suite) checkRecording(dir string, keys []int16, table []expected) {
	t := s.t
	if *recording {
		writeGolden(t, dir, s.entries)
		return
	}
	var all []difference
	golden := map[int16]map[string][]line{}
	for _, key := range keys {
		golden[key] = readGolden(t, dir, key)
	}
	for _, e := range s.entries {
		theirs, ok := golden[e.key][e.title]
		if !ok {
			t.Errorf("%s %s: not recorded; run record.sh", kmsg.NameForKey(e.key), e.title)
			continue
		}
		delete(golden[e.key], e.title)
		all = append(all, compare(e, theirs)...)
	}
	for key, left := range golden {
		for title := range left {
			t.Errorf("%s %s: recorded, but no longer asked; run record.sh", kmsg.NameForKey(key), title)
		}
	}
	judge(t, all, table)
}

// run is the scenario. Its order is fixed: later parts read what earlier ones wrote.
func (s *suite) run() {
	s.apiVersions()
	s.expectedBroker()
	s.createTopics()
	s.metadata()
	s.produce()
	s.fetch()
	s.fetchSessions()
	s.listOffsets()
	s.leaderEpochs()
	s.describeProducers()
	s.describeLogDirs()
	s.alterReplicaLogDirs()
	s.initProducerID()
	s.describeConfigs()
	s.alterConfigs()
	s.replaceConfigs()
	s.loggers()
	s.quotas()
	s.listConfigResources()
	s.telemetry()
	s.acls()
	s.saslWithoutSASL()
	s.scramUsers()
	s.tokensWithoutLogin()
	s.createPartitions()
	s.listReassignments()
	s.electLeaders()
	s.alterReassignments()
	s.updateFeatures()
	s.unregisterBroker()
	s.describeCluster()
	s.describeQuorum()
	s.changeVoters()
	s.unregisterController()
	s.describeTopicPartitions()
	s.deleteRecords()
	s.deleteTopics()
	s.transactions()
	s.groups()
	s.consumerGroups()
	s.txnOffsets()
	s.shareGroups()
	s.streamsGroups()
	s.truncated()
	s.unknown()
}

// checkPairs compares the pairs that the scenario asked with the versions that the broker advertises.
func (s *suite) checkPairs() {
	req := kmsg.NewPtrApiVersionsRequest()
	req.SetVersion(0)
	pairs := 0
	for _, k := range s.quiet(req).(*kmsg.ApiVersionsResponse).ApiKeys {
		want, served := versions[k.ApiKey]
		if !served {
			if !reference && !*recording {
				s.t.Errorf("%s is advertised, and nothing here asks it", kmsg.NameForKey(k.ApiKey))
			}
			continue
		}
		if got := [2]int16{k.MinVersion, k.MaxVersion}; got != want {
			s.t.Errorf("%s is advertised as %v, Kafka 4.4 has %v", kmsg.NameForKey(k.ApiKey), got, want)
		}
		for v := k.MinVersion; v <= k.MaxVersion; v++ {
			p := pair{k.ApiKey, v}
			if s.valid[p] == 0 || s.invalid[p] == 0 {
				s.t.Errorf("%s v%d: %d valid and %d invalid requests", kmsg.NameForKey(k.ApiKey), v, s.valid[p], s.invalid[p])
			}
			pairs++
		}
	}
	s.t.Logf("%d (API, version) pairs, %d exchanges", pairs, len(s.entries))
}

// truncated cuts every version's last valid request in half.
func (s *suite) truncated() {
	order := slices.SortedFunc(maps.Keys(s.last), func(a, b pair) int {
		if a.key != b.key {
			return int(a.key - b.key)
		}
		return int(a.version - b.version)
	})
	for _, p := range order {
		req := kmsg.RequestForKey(p.key)
		req.SetVersion(p.version)
		whole := s.last[p]
		start := len(header(p.key, p.version, 0, clientID, req.IsFlexible()))
		cut := whole[:start+(len(whole)-start)/2]
		if len(whole) == start { // nothing but a header
			cut = whole[:start/2]
		}
		s.raw(req, "cut in half", cut)
	}
}

// unknown sends frames that no API reads.
func (s *suite) unknown() {
	for key, r := range versions {
		if key == 18 {
			continue // answered, see apiVersions
		}
		req := kmsg.RequestForKey(key)
		req.SetVersion(r[1])
		body := req.AppendTo(header(key, r[1]+1, s.correl, clientID, req.IsFlexible()))
		s.rawOther(key, fmt.Sprintf("v%d unknown version", r[1]+1), body)
		if r[0] > 0 {
			s.rawOther(key, fmt.Sprintf("v%d version no longer served", r[0]-1), req.AppendTo(header(key, r[0]-1, s.correl, clientID, false)))
		}
	}
	for _, key := range []int16{-1, 4, 7, 999} {
		s.rawOther(18, fmt.Sprintf("unknown API %d", key), header(key, 0, s.correl, clientID, false))
	}
}

// rawOther records only whether the broker answered or closed.
func (s *suite) rawOther(key int16, title string, payload []byte) {
	conn := dial(s.t, s.address)
	defer conn.Close()
	conn.Write(frame(payload))
	word := "answered"
	if _, err := receive(conn); err != nil {
		word = err.Error()
	}
	s.add(key, title, []line{{path: word}})
}
