package search

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestLastValueOfEachKey(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		s := open(t, f.URL, "behavior.on.null.values=delete")
		s.put(t, record(0, "a", doc(0)), record(1, int64(7), object{"n": int64(1)}), record(2, "a", doc(2)),
			record(3, "c", doc(3)), record(4, "c", nil), record(5, "never written", nil))
		s.put(t, record(0, "a", doc(0)))
		f.want(t, map[target]string{{"t", "a"}: doc(2), {"t", "7"}: doc(1)})
		s.wantRejected(t)
	})
}

func TestIDsAndVersionsFromElsewhere(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		open(t, f.URL, "topic.key.ignore=t", mappingSetting+"=t:events").put(t, record(8, nil, doc(8)), record(9, "k", doc(9)))
		versioned := func(offset int64, version any) connect.Record {
			r := record(offset, "k", doc(int(offset)))
			r.Headers = []connect.Header{{Key: "v", Value: connect.Data{Value: version}}}
			return r
		}
		s := open(t, f.URL, "external.version.header=v")
		s.put(t, versioned(1, int8(20)), versioned(2, "10"), versioned(3, "x"), record(4, "k", doc(4)))
		f.want(t, map[target]string{{"events", "t+2+8"}: doc(8), {"events", "t+2+9"}: doc(9), {"t", "k"}: doc(1)})
		s.wantRejected(t, `3: its header "v" is not`, "4: it lacks the header")
	})
}

func TestTextStaysText(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		s := open(t, f.URL)
		key := "\"}}\n{\"delete\":{\"_id\":\"\\ é"
		s.put(t, record(0, key, "{\n \"n\": 0\n}\n"), record(1, "a", "{}\n{\"delete\":{}}"), record(2, "\xff", doc(2)), record(3, "", doc(3)),
			record(4, strings.Repeat("k", 513), doc(4)), record(5, nil, doc(5)), record(6, object{}, doc(6)), record(7, "a", int64(7)), record(8, "a", nil))
		f.want(t, map[target]string{{"t", key}: doc(0)})
		s.wantRejected(t, "1: its value is not", "2: its key is not UTF-8", "3: its key has 0", "4: its key has 513", "5: it has no key",
			"6: its key is neither", "7: its value is not", "8: it is a tombstone")
	})
}

func TestTopicsDoNotShareAnIndex(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		names, err := newIndexNames(connect.Config{"topics": "Orders,logs", mappingSetting: "Users:people"})
		if err != nil {
			t.Fatal(err)
		}
		for topic, want := range map[string]string{
			"Orders": "orders", "logs": "logs", "Users": "people", "routed-2030": "routed-2030",
			"orders": "", "ORDERS": "", "people": "", "Other": "", ".tasks": "", "_all": "", "a,b": "", "a*": "", "<a-{now}>": "", "a/b": "", "": "",
		} {
			if got, err := names.index(topic); got != want || (err != nil) != (want == "") {
				t.Errorf("topic %q: got %q, %v; want %q", topic, got, err, want)
			}
		}
	})
}

func TestErrorsItemByItem(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		busy := true
		f.onItem = func(id, _ string) (int, string) {
			switch {
			case id == "bad":
				return 400, "mapper_parsing_exception"
			case id == "busy" && busy:
				return 429, "rejected_execution_exception"
			}
			return 0, ""
		}
		s := open(t, f.URL, "max.retries=1")
		records := []connect.Record{record(0, nil, doc(0)), record(1, "bad", doc(1)), record(2, "busy", doc(2)), record(3, "good", doc(3))}
		if err := s.Put(t.Context(), records); !connect.IsRetriable(err) || !strings.Contains(err.Error(), "429 rejected_execution_exception") {
			t.Fatalf("got %v, want a retriable error", err)
		}
		f.with(func() { busy = false })
		s.put(t, records...)
		f.want(t, map[target]string{{"t", "busy"}: doc(2), {"t", "good"}: doc(3)})
		s.wantRejected(t, "0: it has no key", `1: index "t" responded with 400 mapper_parsing_exception: because`)
		if f.items != 5 {
			t.Errorf("the server got %d items, want 3 and two retries of one", f.items)
		}

		s = open(t, f.URL, "behavior.on.malformed.documents=warn", "drop.invalid.message=true")
		s.put(t, records...)
		s.wantRejected(t)
	})
}

func TestRetryDoesNotUndoADelete(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.onItem = func(string, string) (int, string) {
			if f.items == 1 {
				return 429, "rejected_execution_exception"
			}
			return 0, ""
		}
		open(t, f.URL, "behavior.on.null.values=delete").put(t, record(0, "a", doc(0)), record(1, "a", nil))
		f.want(t, nil)
	})
}

func TestFaultOfTheIndexDropsNoRecord(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for kind, status := range map[string]int{"security_exception": 403, "index_not_found_exception": 404, "index_closed_exception": 400, "cluster_block_exception": 403} {
			f := newFake(t)
			f.onItem = func(string, string) (int, string) { return status, kind }
			s := open(t, f.URL, "behavior.on.malformed.documents=ignore")
			err := s.Put(t.Context(), []connect.Record{record(0, "a", doc(0))})
			if err == nil || !strings.Contains(err.Error(), kind) || connect.IsRetriable(err) != (kind == "cluster_block_exception") {
				t.Errorf("%s: got %v", kind, err)
			}
			s.wantRejected(t)
		}
	})
}

func TestResponseWithoutResultsIsNoSuccess(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, body := range []string{"<html>", "{}", `{"items":[{}]}`, `{"items":[{"index":{}}]}`} {
			server := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
			if err := open(t, server.URL).Put(t.Context(), []connect.Record{record(0, "a", doc(0))}); err == nil {
				t.Errorf("%s passed as success", body)
			}
		}
	})
}

// hangUp is a server that closes each connection without a response.
func hangUp(t *testing.T) string {
	server := virtual.Server(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	return server.URL
}

func TestServerDownOrOverloaded(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f, down := newFake(t), hangUp(t)
		if err := open(t, down).Put(t.Context(), []connect.Record{record(0, "a", doc(0))}); !connect.IsRetriable(err) {
			t.Errorf("got %v, want a retriable error", err)
		}
		statuses := []int{429, 503, 0}
		f.onRequest = func(string) (status int) {
			status, statuses = statuses[0], statuses[1:]
			return status
		}
		open(t, down+","+f.URL).put(t, record(0, "a", doc(0)))
		f.want(t, map[target]string{{"t", "a"}: doc(0)})
	})
}

func TestRequestsAreBounded(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var records []connect.Record
		for i := range 50 {
			records = append(records, record(int64(i), int64(i), doc(i)))
		}
		f := newFake(t)
		open(t, f.URL, "bulk.size.bytes=500").put(t, records...)
		if len(f.docs) != 50 || slices.Max(f.sizes) > 500 || slices.Max(f.sizes) < 400 {
			t.Errorf("%d documents came in requests of %v bytes", len(f.docs), f.sizes)
		}

		f = newFake(t)
		f.onRequest = func(body string) int {
			if len(body) > 1000 {
				return http.StatusRequestEntityTooLarge
			}
			return 0
		}
		records[20].Value.Value = object{"text": strings.Repeat("x", 1000)}
		s := open(t, f.URL)
		s.put(t, records...)
		if s.wantRejected(t, "20: its document of"); len(f.docs) != 49 {
			t.Errorf("the server has %d documents, want 49", len(f.docs))
		}
	})
}

func TestValidate(t *testing.T) {
	f, down := newFake(t), hangUp(t)
	for entries, want := range map[string]string{
		"connection.username=ann connection.password=right":                            "",
		"connection.url=" + down + "," + strings.TrimPrefix(f.URL, "http://"):          "",
		"write.method=INSERT linger.ms=5 data.stream.type=NONE proxy.host= topics=Big": "",

		"connection.username=ann connection.password=wrong":   "connection.password",
		"connection.username=ann":                             "connection.password",
		"connection.url=" + down:                              "connection.url",
		"connection.url=" + f.URL + "/other":                  "connection.url",
		"elastic.security.protocol=SSL":                       "connection.url",
		"topics=Orders,orders":                                "topics",
		"topics=_t":                                           "topics",
		mappingSetting + "=a:x,b:x":                           mappingSetting,
		mappingSetting + "=t:x external.resource.usage=INDEX": mappingSetting,
		"write.method=upsert":                                 "write.method",
		"data.stream.dataset=x":                               "data.stream.dataset",
		"elastic.https.ssl.keystore.location=x.jks":           "elastic.https.ssl.keystore.location",
		trustSetting + "=doc.go":                              trustSetting,
	} {
		c, err := connector(f.URL, strings.Fields(entries)...)
		if err == nil {
			err = Sink.Validate(t.Context(), &c)
		}
		if e, ok := errors.AsType[*connect.SettingError](err); ok && e.Name != want || !ok && (err != nil || want != "") {
			t.Errorf("%s: got %v, want an error for %q", entries, err, want)
		}
	}
}

func TestValidateTellsAMissingPrivilegeFromAGateway(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for body, valid := range map[string]bool{`{"error":{"type":"security_exception"}}`: true, "Forbidden": false} {
			server := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusForbidden) }))
			c, _ := connector(server.URL)
			if err := Sink.Validate(t.Context(), &c); (err == nil) != valid {
				t.Errorf("403 with %s: got %v", body, err)
			}
		}
	})
}
