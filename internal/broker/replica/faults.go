package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Faults returns the problems that keep replicas from being fully served or maintained, sorted by
// topic and partition. It does no disk I/O.
func (t *Table) Faults() []aside.Fault {
	faults := t.recordedFaults()
	for _, p := range t.all() {
		if fault, found := faultOf(p); found {
			faults = append(faults, fault)
		}
	}
	slices.SortStableFunc(faults, func(a, b aside.Fault) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return faults
}

// recordedFaults returns the replicas that could not be opened, and the damaged ones that are still
// online.
func (t *Table) recordedFaults() (faults []aside.Fault) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for name, known := range t.mu.byName {
		for number, cause := range known.failed {
			if !errors.Is(cause, errUnverified) {
				faults = append(faults, newFault(ids.TopicPartition{
					Topic:     name,
					Partition: number,
				}, aside.Offline, causeText(cause)))
			}
		}
	}
	for _, d := range t.mu.damaged {
		if d.log.Err() == nil {
			faults = append(faults, newFault(d.tp, aside.Damaged, causeText(d.cause)))
		}
	}
	return faults
}

func faultOf(p *partition.Partition) (fault aside.Fault, found bool) {
	tp := p.TopicPartition()
	if err := p.Log().Err(); err != nil {
		return newFault(tp, aside.Offline, causeText(err)), true
	}
	if gap, found := p.Log().UnexplainedGap(); found {
		return newFault(tp, aside.Gap, fmt.Sprintf("no segment in %s has offsets %d to %d", p.Log().Dir(), gap.From, gap.To-1)), true
	}
	if p.AwaitsReplicas() {
		return newFault(tp, aside.Waiting, fmt.Sprintf("its log ends at offset %d, and is known to be committed up to %d", p.Log().EndOffset(), p.Log().HighWatermark())), true
	}
	if err := p.Log().CompactionErr(); err != nil {
		return newFault(tp, aside.Uncompacted, causeText(err)), true
	}
	if node, lag, found := p.Outpaced(); found {
		return newFault(tp, aside.Outpaced, fmt.Sprintf("broker %d is %d offsets behind", node, lag)), true
	}
	return fault, false
}

func newFault(tp ids.TopicPartition, kind, cause string) aside.Fault {
	return aside.Fault{Topic: tp.Topic, Partition: tp.Partition, Kind: kind, Cause: cause}
}

// causeText returns the text of err without the Kafka error code, which is the same for every
// cause.
func causeText(err error) string {
	code := kerr.KafkaStorageError.Error()
	return strings.NewReplacer(code+"\n", "", code+": ", "", ": "+code, "").Replace(err.Error())
}
