package broker

import (
	"errors"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// announceStop makes durable that this process is about to ask for a controlled shutdown. If the
// controller has seen that shutdown, a ledger without the announcement is that of an old copy.
func (b *brokerRole) announceStop() {
	written := make(chan struct{})
	b.ledgerStops <- written
	<-written
}

func (w *ledgerWriter) writeStopping() {
	w.stopping = w.broker.metadata.incarnation
	w.write()
}

// writeTo removes a ledger that cannot take the announcement, since its directory would look like an old copy.
func (w *ledgerWriter) writeTo(dir ids.DirectoryID, content []byte) error {
	err := w.broker.store.WriteLedger(dir, content)
	if err != nil && !w.stopping.IsZero() {
		return errors.Join(err, w.broker.store.RemoveLedger(dir))
	}
	return err
}
