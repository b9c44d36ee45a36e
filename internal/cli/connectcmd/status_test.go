package connectcmd

import (
	"bytes"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
)

func TestStatusShowsProgressAndFailures(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	task := func(id int, state store.State, trace string, progress *store.Progress) taskStatus {
		return taskStatus{rest.TaskStatus{ID: id, State: rest.State{State: state, WorkerID: "w:1", Trace: trace}}, progress}
	}
	var out bytes.Buffer
	err := printStatuses(&out, []connectorStatus{{
		rest.ConnectorStatus{Name: "c", Connector: rest.State{State: store.StateRunning, WorkerID: "w:1"}},
		[]taskStatus{
			task(0, store.StateRunning, "", &store.Progress{Records: 5, FailedRecords: 1, LastProgress: 910_000, Stalled: true, Waiting: "disk full",
				Failures: 2, LastFailure: "no \x1b[2J route", LastFailureAt: 880_000}),
			task(1, store.StateFailed, "not JSON", &store.Progress{Failures: 1, LastFailure: "not JSON", RestartAt: 1_030_000}),
			task(2, store.StateFailed, "x.Outer: one\n\tat x.A.b(A.java:1)\nCaused by: x.Inner: two\n\t... 3 more\n", nil),
		},
	}}, now)
	const want = `CONNECTOR  TASK  STATE              WORKER  RECORDS  SKIPPED  LAST PROGRESS  FAILURES
c          -     RUNNING            w:1     -        -        -              -
c          0     RUNNING (stalled)  w:1     5        1        1m30s ago      2
c          1     FAILED             w:1     0        0        never          1
c          2     FAILED             w:1     -        -        -              -

c task 0 last failed 2m00s ago: no \x1b[2J route
c task 0 is waiting: disk full
c task 1 has failed: not JSON
c task 1 restarts in 30s
c task 2 has failed: x.Outer: one
  Caused by: x.Inner: two
`
	if err != nil || out.String() != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, &out, want)
	}
}

func TestConnectorOffsetsAreReadAsShown(t *testing.T) {
	for _, text := range []string{`orders:12=9007199254740993`, `{"a=b":"<c>=}"}={"n":9007199254740993,"x":1.5}`, `{"p":1}=null`} {
		o, ok := parseConnectorOffset(text)
		if partition, offset := offsetTexts(o); !ok || partition+"="+offset != text {
			t.Errorf("%s is read as %s=%s, %t", text, partition, offset, ok)
		}
	}
	for _, text := range []string{``, `orders=1`, `orders:0=-1`, `orders:4294967296=1`, `{"p":1}`, `{"p":1}=`, `{"p":1}=5`, `{"p":1}={} x`} {
		if o, ok := parseConnectorOffset(text); ok {
			t.Errorf("%s is read as %v", text, o)
		}
	}
}
