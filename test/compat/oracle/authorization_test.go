package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/handler"
)

const (
	matrixRecording  = "testdata/authorization.txt"
	matrixProperties = "testdata/authorization.properties"
	superUser        = "super"
)

// TestAuthorizationMatrix sends every case of every API, in every version, as each of the
// principals, and compares what is allowed, denied and hidden with Kafka's StandardAuthorizer.
func TestAuthorizationMatrix(t *testing.T) {
	against(t, "MOLDAU_SECURED_BOOTSTRAP", startSecured, func(t *testing.T, address string) {
		m := newMatrix(t, address)
		m.createRules()
		m.createFixtures()
		cases := m.cases()
		got := map[kmsg.Key]string{}
		for _, a := range m.apis(cases) {
			if len(cases[a.Key]) == 0 && a.Key != kmsg.SASLHandshake && a.Key != kmsg.SASLAuthenticate { // every principal logs in with those
				t.Errorf("%s has no case in the authorization matrix; add one and run authorization.sh record", a.Key.Name())
			}
			for _, c := range cases[a.Key] {
				got[a.Key] += m.run(a, c)
			}
		}
		t.Logf("%d APIs, %d principals, %d requests", len(got), len(m.users), m.requests)
		checkMatrix(t, got)
		if !reference { // Kafka asks for no rights on topics here
			m.checkDeadLetterTopic()
			m.checkInternalTopics()
		}
	})
}

func startSecured(t *testing.T) string {
	settings, err := os.ReadFile(matrixProperties)
	if err != nil {
		t.Fatal(err)
	}
	return startBrokerWith(t, string(settings))
}

// checkDeadLetterTopic checks that naming a dead-letter topic needs Write on it, and Read on the
// group's topics, in both APIs.
func (m *matrix) checkDeadLetterTopic() {
	const name = "errors.deadletterqueue.topic.name"
	for _, c := range []struct {
		user, topic string
		want        error
	}{
		{"allow", absentTopic, nil}, // the group reads openTopic, so that cannot be its dead-letter topic
		{"except-topic-read", absentTopic, kerr.TopicAuthorizationFailed},
		{"except-topic-write", "", nil},
		{"except-topic-write", openTopic, kerr.TopicAuthorizationFailed},
		{"allow", " " + hiddenTopic, kerr.TopicAuthorizationFailed},
		{"only-topic-write", openTopic, kerr.GroupAuthorizationFailed},
	} {
		incremental := alter(groupResource, shareGroup, change{name, set, c.topic})
		incremental.ValidateOnly = true
		whole := &kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: groupResource, ResourceName: shareGroup, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &c.topic}}},
		}}
		for api, code := range map[string]int16{
			"IncrementalAlterConfigs": m.ask(c.user, 1, incremental).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode,
			"AlterConfigs":            m.ask(c.user, 2, whole).(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode,
		} {
			if got := kerr.ErrorForCode(code); got != c.want {
				m.t.Errorf("%s: %s names the dead-letter topic %q: %v, want %v", api, c.user, c.topic, got, c.want)
			}
		}
	}
}

// checkMatrix compares each API's section with the recording, or records them.
func checkMatrix(t *testing.T, got map[kmsg.Key]string) {
	var all strings.Builder
	for _, key := range slices.Sorted(maps.Keys(got)) {
		fmt.Fprintf(&all, "# %s\n%s\n", key.Name(), got[key])
	}
	if *recording {
		if err := os.WriteFile(matrixRecording, []byte(all.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	recorded, err := os.ReadFile(matrixRecording)
	if err != nil {
		t.Fatal(err)
	}
	for key, ours := range got {
		_, theirs, _ := strings.Cut(string(recorded), "# "+key.Name()+"\n")
		if theirs, _, _ = strings.Cut(theirs, "\n\n"); theirs+"\n" != ours {
			t.Errorf("%s differs.\nKafka:\n%s\nhere:\n%s", key.Name(), theirs, ours)
		}
	}
}

// A matrix is one run against one broker, with a connection for each principal.
type matrix struct {
	t        *testing.T
	users    []string
	conns    map[string]net.Conn
	d        dumper
	ids      map[string][16]byte // of the topics that exist
	requests int
}

// A matrixCase builds a request that changes nothing that another case reads.
type matrixCase struct {
	name     string
	from, to int16 // the versions that it fits; to is 0 for all later ones
	request  func() kmsg.Request
}

func newMatrix(t *testing.T, address string) *matrix {
	m := &matrix{t: t, conns: map[string]net.Conn{}, ids: map[string][16]byte{}}
	m.d = dumper{prefix: "m-", node: 1, names: map[[16]byte]string{}}
	m.users = append(slices.Sorted(maps.Keys(matrixRules())), superUser)
	for _, user := range m.users {
		conn := dial(t, address)
		t.Cleanup(func() { conn.Close() })
		m.conns[user] = conn
		m.ask(user, 1, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
		login := m.ask(user, 1, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00secret")})
		if code := login.(*kmsg.SASLAuthenticateResponse).ErrorCode; code != 0 {
			t.Fatalf("%s cannot log in (error %d); is the user in %s?", user, code, matrixProperties)
		}
	}
	return m
}

func (m *matrix) ask(user string, version int16, req kmsg.Request) kmsg.Response {
	m.t.Helper()
	m.send(user, version, req)
	return m.receive(user, req)
}

func (m *matrix) send(user string, version int16, req kmsg.Request) {
	m.requests++
	req.SetVersion(version)
	conn := m.conns[user]
	conn.SetDeadline(time.Now().Add(time.Minute))
	conn.Write(frame(payload(req, 1, clientID))) // receive reports a failure
}

func (m *matrix) receive(user string, req kmsg.Request) kmsg.Response {
	m.t.Helper()
	version := req.GetVersion()
	answer, err := receive(m.conns[user])
	var resp kmsg.Response
	if err == nil {
		resp, _, _, err = decode(req, version, answer)
	}
	if err != nil {
		m.t.Fatalf("%s v%d as %s: %v", kmsg.NameForKey(req.Key()), version, user, err)
	}
	return resp
}

// until repeats a request of the super user until done accepts the response.
func until[Resp kmsg.Response](m *matrix, version int16, req kmsg.Request, done func(Resp) bool) Resp {
	m.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		resp := m.ask(superUser, version, req).(Resp)
		if done(resp) {
			return resp
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("%s keeps returning %+v", kmsg.NameForKey(req.Key()), resp)
		}
	}
}

// apis returns what Moldau serves. Kafka is also asked the cases of APIs that Moldau lacks.
func (m *matrix) apis(cases map[kmsg.Key][]matrixCase) (apis []handler.API) {
	if !reference {
		return handler.APIs()
	}
	for _, k := range m.ask(superUser, 0, kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		if key := kmsg.Key(k.ApiKey); cases[key] != nil {
			apis = append(apis, handler.API{Key: key, ServedFirst: k.MinVersion, Max: k.MaxVersion})
		}
	}
	return apis
}

// run returns the outcomes of a case, once for each run of versions that have the same.
func (m *matrix) run(a handler.API, c matrixCase) (text string) {
	first, last, before := max(a.ServedFirst, c.from), min(a.Max, cmp.Or(c.to, a.Max)), ""
	atOnce := len(m.users)
	// Each needs a topic to delete; and Kafka verifies one write of a transactional id at a time.
	// A share group takes one reset at a time.
	if a.Key == kmsg.DeleteTopics || a.Key == kmsg.AlterShareGroupOffsets || c.name == ownSession || a.Key == kmsg.TxnOffsetCommit || c.name == "transactional" {
		atOnce = 1
	}
	for version := first; version <= last; version++ {
		users := map[string][]string{}
		for some := range slices.Chunk(m.users, atOnce) {
			req := c.request()
			for _, user := range some {
				m.send(user, version, req)
			}
			for _, user := range some {
				outcome := m.outcome(m.receive(user, req))
				users[outcome] = append(users[outcome], user)
			}
		}
		if now := m.table(users); now != before {
			text += fmt.Sprintf("%s, from v%d\n%s", c.name, version, now)
			before = now
		}
	}
	return text
}

// table has a line for each outcome. "other-only-*" stands for the principals of that family that
// no other line lists.
func (m *matrix) table(users map[string][]string) string {
	var lines []string
	for outcome, names := range users {
		who := strings.Join(names, " ")
		for _, family := range []string{"only-", "except-"} {
			others := slices.DeleteFunc(slices.Clone(m.users), func(u string) bool { return !strings.HasPrefix(u, family) })
			ours := slices.DeleteFunc(slices.Clone(names), func(u string) bool { return !strings.HasPrefix(u, family) })
			if 2*len(ours) > len(others) {
				who = strings.Replace(who, strings.Join(ours, " "), "other-"+family+"*", 1)
			}
		}
		lines = append(lines, fmt.Sprintf("\t%s => %s\n", who, cmp.Or(outcome, "ok")))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// denialCodes are the authorization errors of topics, groups, the cluster and transactional ids.
var denialCodes = []string{"29", "30", "31", "53"}

// outcomeFields are compared in the parts of a response that are not denied.
var outcomeFields = []string{
	"ErrorCode", "ConfigErrorCode", "AuthorizedOperations", "ClusterAuthorizedOperations", "NumPartitions",
	"Topic", "TopicID", "Group", "TransactionalID", "ResourceName", "Principal", "TokenID",
}

// outcome returns what authorization decides of a response: error codes, authorized operations, the
// resources that it names, and every field in and below a denial, which must reveal nothing.
func (m *matrix) outcome(resp kmsg.Response) string {
	if reset, ok := resp.(*kmsg.AlterShareGroupOffsetsResponse); ok && reference {
		for i, t := range reset.Topics { // Kafka reveals the id of a denied topic; Moldau must not
			if t.Partitions[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
				reset.Topics[i].TopicID = [16]byte{}
			}
		}
	}
	if update, ok := resp.(*kmsg.StreamsGroupTopologyDescriptionUpdateResponse); ok && reference && update.ErrorCode == kerr.UnsupportedVersion.Code {
		update.ErrorCode = kerr.UnknownMemberID.Code // Kafka has authorized it, and needs a plugin to go on
	}
	var parts []string
	deniedBelow := "\x00"
	for _, l := range m.d.dump(resp) {
		if slices.Contains(denialCodes, fieldOf(l, "ErrorCode")) && !strings.HasPrefix(l.path, deniedBelow) {
			deniedBelow = strings.TrimPrefix(l.path, "answer")
		}
		denied := strings.HasPrefix(l.path, deniedBelow)
		l.fields = slices.DeleteFunc(l.fields, func(f field) bool {
			return f.name == "ErrorMessage" || f.value == "-2147483648" || !denied && !slices.Contains(outcomeFields, f.name)
		})
		if strings.HasSuffix(l.path, ".Configs{retention.ms}") || len(l.fields) > 0 && !strings.Contains(l.path, "{__") {
			parts = append(parts, strings.ReplaceAll(l.String(), "\t", " "))
		}
	}
	return strings.Join(parts, "; ")
}
