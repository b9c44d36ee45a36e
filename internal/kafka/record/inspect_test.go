package record

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"
)

type visits int

func (v *visits) Reserve(int) error { return nil }
func (v *visits) Visit(*Record)     { *v++ }

func TestInspectionDoesNotChangeValidation(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	fields := [][]byte{nil, {}, []byte("prefix")}
	for range 20_000 {
		builder := NewBuilder()
		for range 3 {
			headers := []RecordHeader{{Key: "h"}, {Key: ""}}[:rng.IntN(3)]
			builder.Append(rng.Int64N(300), fields[rng.IntN(3)], fields[rng.IntN(3)], headers...)
		}
		b := builder.MustBuild()
		b[HeaderBytes+rng.IntN(len(b.payload()))] ^= 1 << rng.IntN(9)
		b.stampCRC()
		lim := openLimits()
		lim.Compact = rng.IntN(4) == 0
		in := Inspection{Visitor: new(visits), Key: Exemption{All: true}, Value: Exemption{All: rng.IntN(2) == 0}}
		want, wantErr := Validate(bytes.Clone(b), lim)
		got, err := in.Validate(bytes.Clone(b), lim)
		if !bytes.Equal(got, want) || !reflect.DeepEqual(err, wantErr) || err == nil && in.Err != nil {
			t.Fatalf("%x: got %v and %v, want %v", b, err, in.Err, wantErr)
		}
	}
}

func TestInspectionSeesRecordsAcrossPieces(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		var seen visits
		in := Inspection{Visitor: &seen}
		if _, err := in.Validate(halfRandom(t, 300, 1000, codec), openLimits()); err != nil || in.Err != nil || seen != 300 {
			t.Errorf("%s: %d visits; errors %v and %v", codec, seen, err, in.Err)
		}
	}
}
