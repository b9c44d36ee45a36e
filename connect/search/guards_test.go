package search

import (
	"context"
	"math/big"
	"net/http"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/unchanged"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestShardLimitDropsNoRecord(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.reason = "Validation Failed: 1: this action would add [2] shards, but this cluster currently has [1000]/[1000] maximum normal shards open;"
		f.onItem = func(string, string) (int, string) { return http.StatusBadRequest, "illegal_argument_exception" }
		s := open(t, f.URL, "behavior.on.malformed.documents=ignore", "max.retries=0")
		records := []connect.Record{record(0, "a", doc(0))}
		if err := s.Put(t.Context(), records); !connect.IsRetriable(err) || !strings.Contains(err.Error(), "maximum normal shards") {
			t.Fatalf("got %v", err)
		}
		f.with(func() { f.onItem = nil })
		s.put(t, records...)
		f.want(t, map[target]string{{"t", "a"}: doc(0)})
	})
}

func TestChangeEventsThatLackSomething(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const text = "__debezium_unavailable_value"
		var numbers []any
		for _, b := range []byte(text) {
			numbers = append(numbers, int32(b))
		}
		var records []connect.Record
		for i, v := range []any{text, []byte(text), []any{text}, object{text: text}, `{"` + text + `":"` + text + `"}`, []any{unchanged.UUID(text)}, numbers, nil} {
			records = append(records, record(int64(i+1), "a", object{"large": v}))
		}
		records[7].Headers = []connect.Header{{Key: unchanged.HeaderPrefix + "large"}}
		records = append(records, record(9, nil, object{"op": "t", "source": object{"connector": "postgresql"}}))

		f := newFake(t)
		s := open(t, f.URL, "drop.invalid.message=true")
		s.put(t, record(0, "a", object{"large": "about " + text}))
		s.put(t, records...)
		f.want(t, map[target]string{{"t", "a"}: `{"large":"about ` + text + `"}`})
		s.wantRejected(t, "1: it has change", "2: it has change", "3: it has change", "4: it has change", "5: it has change", "6: it has change", "7: it has change",
			`8: change capture could not read its field "large"`, "9: it is a truncate event")

		// A log of events replaces no document.
		s = open(t, f.URL, "key.ignore=true")
		s.put(t, records...)
		s.wantRejected(t)
	})
}

func TestValuesDoNotChange(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		schema := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "n", Schema: &connect.Schema{Type: connect.TypeInt64, Optional: true, Default: int64(5)}}}}
		null := record(0, "null", connect.NewStruct(schema))
		null.Value.Schema = schema
		f := newFake(t)
		open(t, f.URL, "schema.ignore=true").put(t, null, record(1, "exact", object{"n": connect.Decimal{Unscaled: big.NewInt(1234567890123456789), Scale: 19}}))
		f.want(t, map[target]string{{"t", "null"}: `{"n":null}`, {"t", "exact"}: `{"n":0.1234567890123456789}`})
	})
}

func TestIndexKnowsItsTopic(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, setting := range []string{"key.ignore=false", "key.ignore=true"} {
			f := newFake(t)
			f.meta = `{"owner":9007199254740993}`
			open(t, f.URL, setting, "test.topic.id=old").put(t, record(0, "a", doc(0)))
			open(t, f.URL, setting, "test.topic.id=old").put(t, record(1, "b", doc(1)))
			if want := `{"moldau":{"version":1,"topics":{"t":"old"}},"owner":9007199254740993}`; f.meta != want {
				t.Errorf("_meta is %s, want %s", f.meta, want)
			}
			err := open(t, f.URL, setting, "test.topic.id=new").Put(t.Context(), []connect.Record{record(0, "a", doc(2))})
			if err == nil || !strings.Contains(err.Error(), `an earlier topic "t" (ID old, now new)`) || f.items != 2 {
				t.Errorf("%s: %d items were sent: %v", setting, f.items, err)
			}
		}
	})
}

func TestUserWhoMayOnlyWriteDocuments(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.onRequest = func(body string) int {
			if !strings.HasPrefix(body, `{"index"`) {
				return http.StatusForbidden
			}
			return 0
		}
		open(t, f.URL, "test.topic.id=id").put(t, record(0, "a", doc(0)))
		f.want(t, map[target]string{{"t", "a"}: doc(0)})
	})
}

func TestIgnoredRecordMustBeARepetition(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		partition := record(0, nil, nil).Origin.TopicPartition
		for name, c := range map[string]struct {
			then  []connect.Record
			end   int64
			held  bool
			fails bool
		}{
			"the later record follows":  {then: []connect.Record{record(7, "a", doc(7))}, end: 8},
			"it is still to come":       {end: 8, held: true},
			"its offset has another":    {then: []connect.Record{record(7, "b", doc(7))}, end: 8, held: true, fails: true},
			"the partition ends sooner": {end: 7, held: true, fails: true},
		} {
			f := newFake(t)
			open(t, f.URL).put(t, record(7, "a", doc(7)))
			opened := open(t, f.URL)
			s := opened.Sink.(*sink)
			s.endOffsets = func(context.Context, []string) map[connect.TopicPartition]int64 {
				return map[connect.TopicPartition]int64{partition: c.end}
			}
			opened.put(t, record(3, "a", doc(3)))
			opened.put(t, c.then...)
			err := s.Flush(t.Context())
			if (err != nil) != c.fails || (s.Held()[partition] == 3) != c.held {
				t.Errorf("%s: holds %v: %v", name, s.Held(), err)
			}
			if !c.fails {
				continue
			}
			open(t, f.URL, versionsSetting+"=false").put(t, record(3, "a", doc(3)))
			if got := f.docs[target{"t", "a"}]; got != doc(3) {
				t.Errorf("%s: after the error's advice, the document is %s", name, got)
			}
		}
	})
}

func TestRetryKeepsTheOrderWithoutVersions(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.onItem = func(string, string) (int, string) {
			if f.items == 1 {
				return http.StatusTooManyRequests, "rejected_execution_exception"
			}
			return 0, ""
		}
		open(t, f.URL, versionsSetting+"=false").put(t, record(9, "a", doc(9)), record(1, "a", doc(1)))
		f.want(t, map[target]string{{"t", "a"}: doc(1)})
	})
}
