package record

import (
	"encoding/binary"
	"testing"
)

func TestNewProducersSurvivesCompactionAndSparesOtherBits(t *testing.T) {
	b := NewBuilder().Append(1, nil, nil).MustBuild()
	binary.BigEndian.PutUint16(b[attributesAt:], 0x7f80)
	b.stampCRC()
	b.SetNewProducers(false)
	if b.Attributes() != 0x7f80 || b.Emptied().Attributes().NewProducers() {
		t.Fatalf("unused bits have become %#x, and %#x without records", b.Attributes(), b.Emptied().Attributes())
	}
	b.SetNewProducers(true)
	if emptied := b.Emptied(); !b.CheckCRC() || !emptied.CheckCRC() || !emptied.Attributes().NewProducers() {
		t.Fatalf("a marked batch has the attributes %#x, and %#x without records", b.Attributes(), emptied.Attributes())
	}
	b.SetNewProducers(false)
	if b.Attributes() != 0 || !b.CheckCRC() {
		t.Fatalf("a producer's mark is stored as %#x", b.Attributes())
	}
}
