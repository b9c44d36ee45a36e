package partition

import (
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
)

func TestUploadedRecordsEndTheWaitForTheirCommit(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	state := alone(1)
	state.Replicas = append(state.Replicas, self+1)
	state.ISR = state.Replicas
	f.SetState(state)
	end := f.put(t)
	w := f.wait(end)
	if w.ended() {
		t.Fatal("the record is committed without the follower")
	}
	f.SetRemote(metadata.RemoteLog{Generation: 1, End: end, LastEpoch: 1})
	if hw := f.Log().HighWatermark(); hw != end || !w.ended() || w.err != nil {
		t.Errorf("the high watermark is %d of %d; the wait has ended: %t, with %v", hw, end, w.ended(), w.err)
	}
}
