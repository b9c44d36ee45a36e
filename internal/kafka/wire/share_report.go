package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ShareReportTag is the tagged field of a ShareReport: in the records of __share_group_state, in the
// share state APIs between brokers, and in DescribeShareGroupOffsets.
const ShareReportTag = 10_160

const (
	// ShareEpochsMax is how many leader epochs a report remembers.
	ShareEpochsMax = 8
	// waitDetailBytesMax holds an error message with a topic's name.
	waitDetailBytesMax = 512
	// incidentSpanMs is how long after its last record an incident is current.
	incidentSpanMs = 24 * 60 * 60 * 1000
	// ShareReportBytesMax bounds an encoded report.
	ShareReportBytesMax = 1024
)

// ShareReport is what the leader of a share partition stores beside Kafka's state, so that it
// outlives the leader and the group's members.
type ShareReport struct {
	Incidents Incidents
	Wait      Wait
	// Epochs is the history of the log to which the stored offsets refer, newest first.
	Epochs []EpochEnd
	// Untouched is set until a record's state is stored. Kafka has no start offset until then.
	Untouched bool
}

// EpochEnd is where a leader epoch ends in a log; ids.NoOffset if it has not ended.
type EpochEnd struct {
	Epoch ids.LeaderEpoch
	End   ids.Offset
}

func appendEpochs(b []byte, epochs []EpochEnd) []byte {
	return appendList(b, epochs, func(b []byte, e EpochEnd) []byte {
		return kbin.AppendVarlong(kbin.AppendVarint(b, int32(e.Epoch)), int64(e.End))
	})
}

func readEpochs(r *kbin.Reader) []EpochEnd {
	return readList(r, ShareEpochsMax, func() EpochEnd {
		return EpochEnd{Epoch: ids.LeaderEpoch(r.Varint()), End: ids.Offset(r.Varlong())}
	})
}

// IncidentCause is why records were not delivered as promised. The numbers are stored.
type IncidentCause int8

// The causes of incidents.
const (
	IncidentDeleted   IncidentCause = iota // by retention or DeleteRecords, before they were finished
	IncidentGivenUp                        // without a dead-letter topic
	IncidentCircular                       // given up without a letter, which would have gone in a circle
	IncidentTruncated                      // the log lost them, and the group went back
	IncidentUndelayed                      // delivered at once, because of an invalid delay header
	IncidentForgotten                      // finished, but the state had no room to say so
	IncidentCauses
)

func (c IncidentCause) String() string {
	return [...]string{"deleted", "given_up", "circular", "truncated", "undelayed", "forgotten"}[c]
}

// Incident sums up the records from First to Last, inclusive, to which the same has happened.
type Incident struct {
	Records     int64
	First, Last ids.Offset
	TimeMs      int64 // of the latest, since 1970
}

// Current reports whether the incident is recent enough to be shown.
func (i Incident) Current(nowMs int64) bool { return i.Records > 0 && nowMs-i.TimeMs < incidentSpanMs }

// Add merges a later incident into i, or replaces i if that is no longer current by then.
func (i *Incident) Add(later Incident) {
	switch {
	case later.Records == 0:
	case !i.Current(later.TimeMs):
		*i = later
	default:
		i.Records += later.Records
		i.First, i.Last = min(i.First, later.First), max(i.Last, later.Last)
		i.TimeMs = later.TimeMs
	}
}

// Incidents has one incident for each cause.
type Incidents [IncidentCauses]Incident

// Add merges later incidents into all.
func (all *Incidents) Add(later *Incidents) {
	for cause := range all {
		all[cause].Add(later[cause])
	}
}

// WaitCause is why a share partition holds back records that are due. The numbers are stored.
type WaitCause int8

// The causes of waits.
const (
	WaitNone        WaitCause = iota
	WaitDeadLetters           // the dead-letter topic does not take a letter
	WaitTimers                // the waiting limit is reached, mostly by delays and backoffs
	WaitKeys                  // the waiting limit is reached, mostly by order by key
	WaitTransaction           // a transaction stays open, and the group reads committed records
	WaitCauses
)

func (c WaitCause) String() string {
	return [...]string{"none", "dead_letters", "delays", "keys", "transaction"}[c]
}

// Wait is what a share partition waits for.
type Wait struct {
	Cause  WaitCause
	Offset ids.Offset // the first that is held back
	Detail string     // the error, for WaitDeadLetters
}

// Encode returns the value of the tagged field.
func (r *ShareReport) Encode() []byte {
	b := kbin.AppendBool(newExtension(), r.Untouched)
	b = appendEpochs(b, r.Epochs)
	b = kbin.AppendInt8(b, int8(r.Wait.Cause))
	b = kbin.AppendVarlong(b, int64(r.Wait.Offset))
	b = kbin.AppendCompactString(b, ClipText(r.Wait.Detail, waitDetailBytesMax))
	var causes []IncidentCause
	for cause := range IncidentCauses {
		if r.Incidents[cause].Records > 0 {
			causes = append(causes, cause)
		}
	}
	return appendList(b, causes, func(b []byte, cause IncidentCause) []byte {
		i := &r.Incidents[cause]
		b = kbin.AppendInt8(b, int8(cause))
		for _, n := range []int64{i.Records, int64(i.First), int64(i.Last), i.TimeMs} {
			b = kbin.AppendVarlong(b, n)
		}
		return b
	})
}

// DecodeShareReport returns the empty report for another version or a malformed value. It leaves out
// causes that it does not know.
func DecodeShareReport(value []byte) ShareReport {
	r := &kbin.Reader{Src: value}
	if r.Int8() != extensionVersion {
		return ShareReport{}
	}
	report := ShareReport{Untouched: r.Bool()}
	report.Epochs = readEpochs(r)
	wait := Wait{Cause: WaitCause(r.Int8()), Offset: ids.Offset(r.Varlong()), Detail: ClipText(r.CompactString(), waitDetailBytesMax)}
	if wait.Cause > WaitNone && wait.Cause < WaitCauses {
		report.Wait = wait
	}
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		cause := IncidentCause(r.Int8())
		i := Incident{Records: r.Varlong(), First: ids.Offset(r.Varlong()), Last: ids.Offset(r.Varlong()), TimeMs: r.Varlong()}
		if cause >= 0 && cause < IncidentCauses && i.Records > 0 {
			report.Incidents[cause] = i
		}
	}
	if !r.Ok() {
		return ShareReport{}
	}
	return report
}

// Attach adds the report to a partition of a request or a response.
func (r *ShareReport) Attach(partition *kmsg.Tags) { partition.Set(ShareReportTag, r.Encode()) }

// AttachedShareReport returns the report of a partition, which is empty if it has none.
func AttachedShareReport(partition *kmsg.Tags) (report ShareReport) {
	partition.Each(func(tag uint32, value []byte) {
		if tag == ShareReportTag {
			report = DecodeShareReport(value)
		}
	})
	return report
}

// AskShareReports makes a group of a DescribeShareGroupOffsets request ask for its reports.
func AskShareReports(group *kmsg.Tags) { group.Set(ShareReportTag, newExtension()) }

// ShareReportsAsked reports whether a group of a request asks for its reports.
func ShareReportsAsked(group *kmsg.Tags) bool {
	_, asked := openExtension(group, ShareReportTag)
	return asked
}

// shareRewindTag makes a WriteShareGroupState request replace the state instead of adding to it.
const shareRewindTag = 10_161

// AskShareRewind marks a partition of a WriteShareGroupState request as a rewind.
func AskShareRewind(partition *kmsg.Tags) { partition.Set(shareRewindTag, newExtension()) }

// ShareRewindAsked reports whether a partition of a request is marked as a rewind.
func ShareRewindAsked(partition *kmsg.Tags) bool {
	_, asked := openExtension(partition, shareRewindTag)
	return asked
}
