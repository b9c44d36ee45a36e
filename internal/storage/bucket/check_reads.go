package bucket

import (
	"context"
	"errors"
	"fmt"
)

// controlReads is the number of reads in CheckReads.
const controlReads = 16

// CheckReads fails if the store now damages what is read from it, as a faulty proxy or gateway can.
// An object that was read meanwhile says nothing about what is stored. It reads the newest owner
// object, which the caller knows to be intact. Its error is never one of IsLost.
func (b *Bucket) CheckReads(ctx context.Context) error {
	epochs, err := b.OwnerEpochs(ctx)
	if err == nil && len(epochs) == 0 {
		err = errors.New("there is no owner object")
	}
	for i := 0; i < controlReads && err == nil; i++ {
		_, err = b.Owner(ctx, epochs[len(epochs)-1])
	}
	if err != nil {
		return fmt.Errorf("no object counts as lost while reads of an intact one fail: %v; check the server and the network", err)
	}
	return nil
}
