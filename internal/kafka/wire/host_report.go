package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// hostReportTag is a tagged field of DescribeCluster, far above the tags that Apache Kafka assigns.
// In a request it asks for a HostReport, and in the response it holds one. Apache Kafka ignores it.
const hostReportTag = 10_100

// hostReportBytes is the size of the first version. Later versions append fields.
const hostReportBytes = 20

// HostReport is what a broker knows about its machine and Kafka's protocol has no field for.
type HostReport struct {
	Node         int32
	TimeMs       int64 // the wall clock, in milliseconds since 1970
	OpenFilesMax int64 // the limit of the process
}

// AskHostReport makes a DescribeCluster request ask for a report.
func AskHostReport(request *kmsg.Tags) { request.Set(hostReportTag, nil) }

// HostReportAsked reports whether a request asks for a report.
func HostReportAsked(request *kmsg.Tags) (asked bool) {
	request.Each(func(tag uint32, _ []byte) { asked = asked || tag == hostReportTag })
	return asked
}

// Attach adds the report to a response.
func (r HostReport) Attach(response *kmsg.Tags) {
	b := binary.BigEndian.AppendUint32(nil, uint32(r.Node))
	b = binary.BigEndian.AppendUint64(b, uint64(r.TimeMs))
	response.Set(hostReportTag, binary.BigEndian.AppendUint64(b, uint64(r.OpenFilesMax)))
}

// AttachedHostReport returns the report of a response, or nil if it has none.
func AttachedHostReport(response *kmsg.Tags) (r *HostReport) {
	response.Each(func(tag uint32, b []byte) {
		if tag == hostReportTag && len(b) >= hostReportBytes {
			r = &HostReport{int32(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint64(b[4:])), int64(binary.BigEndian.Uint64(b[12:]))}
		}
	})
	return r
}
