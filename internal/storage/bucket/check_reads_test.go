package bucket

import (
	"testing"

	"github.com/moldau/moldau/internal/storage/objstore"
)

func TestCheckReadsNoticesDamageInTransit(t *testing.T) {
	store := objstore.NewFaulty(objstore.NewMemory())
	b := New(store, 0)
	if err := b.PutOwner(t.Context(), Owner{Epoch: 1}); err != nil {
		t.Fatal(err)
	}
	if err := b.CheckReads(t.Context()); err != nil {
		t.Fatal(err)
	}
	reads := 0
	store.SetHook(func(objstore.Op, string) objstore.Fault {
		reads++
		return objstore.Fault{Corrupt: reads%10 == 0}
	})
	if err := b.CheckReads(t.Context()); err == nil || IsLost(err) {
		t.Fatalf("got %v, want an error that is no loss", err)
	}
}
