package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AskHiddenProducers makes a ListTransactions request ask which of the producers in its filter have
// a transactional id that is left out of the response.
func AskHiddenProducers(request *kmsg.Tags) { request.Set(hiddenProducersTag, newExtension()) }

// HiddenProducersAsked reports whether a request asks for hidden producers.
func HiddenProducersAsked(request *kmsg.Tags) bool {
	_, asked := openExtension(request, hiddenProducersTag)
	return asked
}

// AttachHiddenProducers adds producer ids to a ListTransactions response.
func AttachHiddenProducers(response *kmsg.Tags, producerIDs []int64) {
	response.Set(hiddenProducersTag, appendList(newExtension(), producerIDs, kbin.AppendInt64))
}

// AttachedHiddenProducers returns the producer ids that a response has, if any.
func AttachedHiddenProducers(response *kmsg.Tags) []int64 {
	r, ok := openExtension(response, hiddenProducersTag)
	if !ok {
		return nil
	}
	if producerIDs := readList(r, len(r.Src), r.Int64); r.Ok() {
		return producerIDs
	}
	return nil
}

// RunningTxnStates are the states of a transaction that its coordinator is going to end.
var RunningTxnStates = []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}
