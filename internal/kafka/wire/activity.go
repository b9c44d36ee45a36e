package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// activityItemsMax limits each list that is read, well above what a broker sends.
const activityItemsMax = 1 << 16

// Activity is who has recently written to the partitions that a broker leads, and how much.
type Activity struct {
	Writes    []Write
	WritesCut bool // there were more than the broker remembers

	Rates []TopicRate
	// RatesComplete says that a topic that is not in Rates got no records.
	RatesComplete bool
}

// Write says that a client has written to a topic.
type Write struct {
	Topic, ClientID string
	Principal       string // "" if the caller may not see it
}

// TopicRate is how many records a topic gets per second.
type TopicRate struct {
	Topic     string
	RecordsIn float64 // NaN if it is not known
}

// AskActivity makes a DescribeCluster request ask for the broker's activity.
func AskActivity(request *kmsg.Tags) { request.Set(activityTag, newExtension()) }

// ActivityAsked reports whether a request asks for the broker's activity.
func ActivityAsked(request *kmsg.Tags) bool {
	_, asked := openExtension(request, activityTag)
	return asked
}

// Attach adds the activity to a DescribeCluster response.
func (a *Activity) Attach(response *kmsg.Tags) {
	b := appendList(newExtension(), a.Writes, func(b []byte, w Write) []byte {
		return kbin.AppendCompactString(kbin.AppendCompactString(kbin.AppendCompactString(b, w.Topic), w.ClientID), w.Principal)
	})
	b = appendList(kbin.AppendBool(b, a.WritesCut), a.Rates, func(b []byte, t TopicRate) []byte {
		return kbin.AppendFloat64(kbin.AppendCompactString(b, t.Topic), t.RecordsIn)
	})
	response.Set(activityTag, kbin.AppendBool(b, a.RatesComplete))
}

// AttachedActivity returns the activity of a response, or nil if it has none.
func AttachedActivity(response *kmsg.Tags) *Activity {
	r, ok := openExtension(response, activityTag)
	if !ok {
		return nil
	}
	a := &Activity{
		Writes:        readList(r, activityItemsMax, func() Write { return Write{r.CompactString(), r.CompactString(), r.CompactString()} }),
		WritesCut:     r.Bool(),
		Rates:         readList(r, activityItemsMax, func() TopicRate { return TopicRate{r.CompactString(), readMeasurement(r)} }),
		RatesComplete: r.Bool(),
	}
	if !r.Ok() {
		return nil
	}
	return a
}
