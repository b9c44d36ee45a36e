package oracle

import (
	"fmt"
	"regexp"
	"sort"
	"strings"
	"testing"
)

// An expected difference is a place where Moldau does not answer what Kafka answers, and why.
type expected struct {
	api    int16
	title  string // of the entries, a regular expression
	at     string // path and field, a regular expression; a whole struct has the field ""
	reason string // an ADR of docs/develop/adr, or the API or feature that is not built yet
}

// differences is the whole list for a single node. A difference that is not here fails the suite, and so does a row that explains nothing.
var differences = []expected{
	{0, `refused: (codec|rubbish that|nothing that|gzip with offsets)`, `ErrorCode$`, "ADR 0009: invalid input gets a specific error code, not UNKNOWN_SERVER_ERROR"},
	{0, `offsets of records that do not follow`, `(ErrorCode|BaseOffset)$`, "ADR 0009: offset deltas in a batch must count up from 0"},
	{0, `again`, `LogAppendTime$`, "ADR 0009: a duplicate batch in a CreateTime topic is returned without a log append time"},
	{0, ``, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{32, `unknown topic`, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{37, `unknown topic`, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{44, `unknown operation`, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{61, ``, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{45, `nothing to cancel`, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{55, `^v2 valid`, `ReplicaDirectoryID$`, "ADR 0002: a voter is identified by its node id and directory id"},
	{3, `neither an id nor a name`, `ErrorCode$`, "ADR 0009: invalid input gets a specific error code, not UNKNOWN_SERVER_ERROR"},
	{1, `a piece`, `RecordBatches$`, "ADR 0010: a response holds only whole batches"},
	{18, `^v[345] valid`, `^(Supported|Finalized)Features`, "the features are moldau.version and the Apache Kafka features that Moldau implements"},
	{19, ``, `Configs\{ack\.durability\}\.$`, "ADR 0003: ack.durability exists only in Moldau"},
	{32, ``, `Configs\{ack\.durability\}\.|ConfigSynonyms\{log\.ack\.durability\}\.|Configs\{log\.ack\.durability\}\.`, "ADR 0003: ack.durability exists only in Moldau"},
	{32, ``, `Configs\{(bootstrap\.admin\.[a-z.]+|sasl\.plain\.scram\.users\.enable)\}\.`, "ADR 0039: the first admin user and PLAIN for SCRAM users exist only in Moldau"},
	{32, ``, `Configs\{sasl\.(jaas\.file|kerberos\.(config\.file|enable))\}\.`, "ADR 0071: these settings for JAAS files and Kerberos exist only in Moldau"},
	{19, ``, `Configs\{schema\.(key|value)\.validation\}\.$`, "schema contracts exist only in Moldau"},
	{32, ``, `Configs\{schema\.[a-z.]+\}\.`, "schema contracts exist only in Moldau"},
	{19, ``, `Configs\{backup\.(enable|encrypt)\}\.$`, "ADR 0066: backups exist only in Moldau"},
	// The next row also covers the delay of retention that only startBroker sets.
	{32, ``, `(Configs|ConfigSynonyms)\{(backup\.[a-z.]+|delete\.topic\.retention\.ms|log\.initial\.task\.delay\.ms)\}\.`, "ADR 0066: backups and undelete exist only in Moldau"},
	{32, ``, `Configs\{remote\.(storage\.(url|endpoint|region|path|access|secret|session|sse)|log\.(cache|delete\.grace))[a-z.]*\}\.`, "ADR 0065: the settings of the bucket exist only in Moldau"},
	{32, ``, `Configs\{console\.[a-z.]+\}\.`, "the settings of the web console exist only in Moldau"},
	{32, ``, `Configs\{drained\.log\.dirs\}\.`, "ADR 0081: drains of directories exist only in Moldau"},
	{32, ``, `Configs\{(debug\.bundle\.enable|expected\.cluster\.id)\}\.`, "ADR 0083: debug bundles and the expected cluster id exist only in Moldau"},
	{32, ``, `Configs\{log\.pacing\.enable\}\.`, "ADR 0084: paced disks exist only in Moldau"},
	{32, ``, `Configs\{audit\.[a-z]+\}\.`, "the settings of the audit log exist only in Moldau"},
	{32, ``, `Configs\{(telemetry\.(max\.series|otlp\.[a-z]+)|metric\.reporters)\}\.`, "ADR 0070: Moldau has settings for client metrics where Apache Kafka has a plugin"},
	{32, ``, `Configs\{cluster\.secret\.file\}\.`, "ADR 0015: cluster.secret.file exists only in Moldau"},
	{32, ``, `Configs\{controller\.(listener\.enable|quorum\.join)\}\.`, "ADR 0035: controller.listener.enable and controller.quorum.join exist only in Moldau"},
	{32, ``, `Configs\{(ssl\.(key|certificate)\.location|controller\.tls\.migration)\}\.`, "ADR 0038: separate PEM files and controller.tls.migration exist only in Moldau"},
	{32, ``, `Configs\{controller\.listener\.clients\}\.`, "ADR 0073: controller.listener.clients exists only in Moldau"},
	{80, ` valid: `, `ErrorCode$`, "ADR 0035: every quorum can change its voters; Apache Kafka returns UNSUPPORTED_VERSION if controller.quorum.voters is set"},
	{94, `not registered`, `Error(Code|Message)$`, "ADR 0035: only voters are recorded, so any other controller counts as unregistered"},
	{81, ` valid: `, `ErrorCode$`, "ADR 0035: every quorum can change its voters; Apache Kafka returns UNSUPPORTED_VERSION if controller.quorum.voters is set"},
	{32, ``, `Configs\{log\.dir\.stall\.timeout\.ms\}\.`, "ADR 0031: log.dir.stall.timeout.ms exists only in Moldau"},
	{32, ``, `Configs\{(http\.[a-z.]+|metrics\.(max\.series|per\.partition\.enable))\}\.`, "the settings of the HTTP listener and its metrics exist only in Moldau"},
	{32, ``, `Configs\{(balancer\.[a-z.]+|preferred\.leader\.racks)\}\.`, "ADR 0034: the settings of the balancer exist only in Moldau"},
	{32, ``, `Configs\{metadata\.rollback\.unconfirmed\}\.`, "ADR 0047: the pause after a rollback of the metadata exists only in Moldau"},
	{32, ``, `Configs\{broker\.(heartbeat\.interval|session\.timeout)\.ms\}\.`, "ADR 0019: the broker session timeout and heartbeat interval are shorter by default"},
	{19, ``, `Configs\{min\.insync\.replicas\}\.Source$`, "ADR 0004: Apache Kafka sets a cluster-wide min.insync.replicas automatically"},
	{32, ``, `Configs\{min\.insync\.replicas\}\.`, "ADR 0004: Apache Kafka sets a cluster-wide min.insync.replicas automatically"},
	{27, `no producer (id|epoch)$`, `ErrorCode$`, "ADR 0009: invalid input gets a specific error code, not UNKNOWN_SERVER_ERROR"},
	{22, `a zombie resumes during a transaction`, `ErrorCode$`, "ADR 0032: an InitProducerId with a stale epoch is fenced at once and does not abort the open transaction"},
	{65, `a zombie resumes during a transaction`, `\.(State|ProducerEpoch|Topics\{~txn\}\.)$`, "ADR 0032: an InitProducerId with a stale epoch is fenced at once and does not abort the open transaction"},
	{22, `a fenced producer resumes before its successor`, `(ErrorCode|ProducerID|ProducerEpoch)$`, "ADR 0032: a producer that a new incarnation has fenced cannot obtain the next epoch"},
	{26, `^v5 .* of a fenced producer before its successor`, `(ErrorCode|ProducerID|ProducerEpoch)$`, "ADR 0032: a producer that a new incarnation has fenced cannot obtain the next epoch"},
	{65, `a fenced producer resumes before its successor`, `\.(State|StartTimestamp)$`, "ADR 0032: a producer that a new incarnation has fenced cannot obtain the next epoch"},
	{10, `share partition`, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{89, `a static member is away`, `NumPartitions$`, "ADR 0069: internal topics are described with their partitions from the first heartbeat on"},
	{88, `valid: pending`, `HeartbeatIntervalMillis$`, "ADR 0069: the next heartbeat is due after 500 ms while tasks are about to change"},
	{88, `a new topology in an empty group`, ``, "ADR 0069: an empty streams group accepts a new topology"},
	{88, `with an endpoint`, `EndpointInformationEpoch$`, "ADR 0069: the epoch of the endpoints is a hash of them"},
	{88, `^v1 valid`, `TopologyDescriptionRequired$`, "ADR 0069: topology descriptions need no plugin"},
	{93, `of a (member|stranger)`, `Error(Code|Message)$`, "ADR 0069: topology descriptions need no plugin"},
	{76, ``, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{77, `no group id`, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{78, ``, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{79, ``, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{78, `an unknown (topic|partition)`, `CurrentLeader\.`, "ADR 0043: an error that names no leader has the leader -1, not 0"},
	{79, ``, `CurrentLeader\.`, "ADR 0043: an error that names no leader has the leader -1, not 0"},
	{76, `the first member$|a member of another topic`, `HeartbeatIntervalMillis$`, "ADR 0043: the next heartbeat is due after 200 ms while an assignment is pending"},
	{19, ``, `Configs\{errors\.deadletterqueue\.group\.enable\}\.Value$`, "ADR 0043: by default, any topic may take dead letters"},
	{32, ``, `\{errors\.deadletterqueue\.(group\.enable|topic\.name\.prefix)\}\.Value$`, "ADR 0043: by default, any topic may take dead letters"},
	{77, `a reset has created`, `GroupEpoch$`, "ADR 0043: resetting offsets raises the group epoch"},
	{90, `valid: (all|a partition|all is finished by v.|after the last attempt)$`, `StartOffset$`, "ADR 0043: the start offset includes the latest acknowledgement; Apache Kafka's is one write behind"},
}

// clusterDifferences is the same for three nodes.
var clusterDifferences = []expected{
	{45, `nothing to cancel`, `ErrorMessage$`, "ADR 0009: an error always carries a message"},
	{46, `a (topic|partition) twice`, `\.$`, "ADR 0034: a topic or partition that the request repeats is listed once"},
	{46, `after v1 a second target`, `\.(Removing)?Replicas$`, "ADR 0034: a new target drops at once the unfinished replicas that the previous target added"},
}

// tieredDifferences is the same for a node with tiered storage.
var tieredDifferences = []expected{
	{19, `cleanup\.policy=compact`, `Error(Code|Message)$`, "ADR 0065: compacted topics can be tiered"},
	{2, `(one local segment|no local record|trimmed): offset -3`, `(Offset|Timestamp|LeaderEpoch)$`, "ADR 0065: the highest timestamp is that of the whole log; Apache Kafka searches only local segments"},
	{44, `cleanup\.policy=compact`, `Error(Code|Message)$`, "ADR 0065: compacted topics can be tiered"},
}

// judge reports the differences that no row explains and the rows that explain none.
func judge(t *testing.T, found []difference, table []expected) {
	t.Helper()
	if reference {
		table = nil
	}
	used := make([]int, len(table))
	unexplained := map[string][]string{}
	for _, d := range found {
		at := -1
		for i, e := range table {
			if e.explains(d) {
				at = i
				break
			}
		}
		if at >= 0 {
			used[at]++
			continue
		}
		about := fmt.Sprintf("%02d %s.%s", d.key, generic(d.path), d.field)
		unexplained[about] = append(unexplained[about], d.String())
	}
	for i, n := range used {
		if n == 0 {
			t.Errorf("expected difference %d (%s, %s) is gone: remove it", i+1, table[i].title, table[i].at)
		}
	}
	var abouts []string
	for about := range unexplained {
		abouts = append(abouts, about)
	}
	sort.Strings(abouts)
	for _, about := range abouts {
		const shown = 8
		list := unexplained[about]
		more := ""
		if len(list) > shown {
			more = fmt.Sprintf("\n  and %d more", len(list)-shown)
			list = list[:shown]
		}
		t.Errorf("%s\n  %s%s", about, strings.Join(list, "\n  "), more)
	}
}

func (e expected) explains(d difference) bool {
	return e.api == d.key && regexp.MustCompile(e.title).MatchString(d.title) && regexp.MustCompile(e.at).MatchString(d.path+"."+d.field)
}

var keys = regexp.MustCompile(`\{[^}]*\}`)

// generic names a path without the keys of its elements.
func generic(path string) string { return keys.ReplaceAllString(path, "{}") }
