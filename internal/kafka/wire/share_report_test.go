package wire

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func largestShareReport() ShareReport {
	r := ShareReport{
		Untouched: true,
		Epochs:    slices.Repeat([]EpochEnd{{Epoch: math.MaxInt32, End: math.MaxInt64}}, ShareEpochsMax),
		Wait:      Wait{Cause: WaitDeadLetters, Offset: math.MaxInt64, Detail: strings.Repeat("x", waitDetailBytesMax)},
	}
	for cause := range r.Incidents {
		r.Incidents[cause] = Incident{Records: math.MaxInt64, First: math.MaxInt64, Last: math.MaxInt64, TimeMs: math.MaxInt64}
	}
	return r
}

func TestShareReportIsBoundedAndComesBack(t *testing.T) {
	want := largestShareReport()
	value := want.Encode()
	if got := DecodeShareReport(value); len(value) > ShareReportBytesMax || !reflect.DeepEqual(got, want) {
		t.Errorf("%d bytes came back as %+v", len(value), got)
	}
}

func TestIncidentBeginsAnewAfterADay(t *testing.T) {
	i := Incident{Records: 2, First: 5, Last: 6, TimeMs: 1000}
	i.Add(Incident{Records: 1, First: 3, Last: 3, TimeMs: 2000})
	if want := (Incident{Records: 3, First: 3, Last: 6, TimeMs: 2000}); i != want {
		t.Errorf("got %+v, want %+v", i, want)
	}
	later := Incident{Records: 1, First: 9, Last: 9, TimeMs: 2000 + incidentSpanMs}
	if i.Add(later); i != later {
		t.Errorf("got %+v, want %+v", i, later)
	}
}

func FuzzShareReport(f *testing.F) {
	f.Add(new(largestShareReport()).Encode())
	f.Add(new(ShareReport).Encode())
	f.Fuzz(func(t *testing.T, value []byte) {
		first := DecodeShareReport(value)
		if again := DecodeShareReport(first.Encode()); !reflect.DeepEqual(first, again) {
			t.Errorf("%+v came back as %+v", first, again)
		}
	})
}
