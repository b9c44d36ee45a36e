package controller

import (
	"context"
	"log/slog"
	"net/netip"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ask makes a request through broker 1.
func ask[Resp kmsg.Response](ctx context.Context, c *Controller, req kmsg.Request) Resp {
	return c.Do(ctx, Caller{Broker: 1}, req).(Resp)
}

func allocate(ctx context.Context, c *Controller, epoch int64) *kmsg.AllocateProducerIDsResponse {
	return ask[*kmsg.AllocateProducerIDsResponse](ctx, c, &kmsg.AllocateProducerIDsRequest{BrokerID: 1, BrokerEpoch: epoch})
}

// fillLists gives every list in a message one element.
func fillLists(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fillLists(field)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillLists(v.Index(0))
	}
}

// A row that cannot decide, reject or read NOT_CONTROLLER in some version would keep brokers from
// retrying at the active controller.
func TestEveryRowReportsNotController(t *testing.T) {
	c := New(Config{CoreConfig: testConfig}, Deps{Logger: slog.New(slog.DiscardHandler)})
	c.Start()
	defer c.Stop()
	for key := range apis {
		req := key.Request()
		fillLists(reflect.ValueOf(req).Elem())
		for version := range req.MaxVersion() + 1 {
			req.SetVersion(version)
			received := func(sent kmsg.Response) kmsg.Response {
				resp := req.ResponseKind()
				if sent.SetVersion(version); sent.Key() != req.Key() || resp.ReadFrom(sent.AppendTo(nil)) != nil {
					t.Fatalf("%s v%d: the response is %+v", key.Name(), version, sent)
				}
				return resp
			}
			if resp := received(c.Do(context.Background(), Caller{}, req)); !IsNotController(resp) {
				t.Errorf("%s v%d: NOT_CONTROLLER is not found in %+v", key.Name(), version, resp)
			}
			if code := apis[key].code(received(Reject(req, refuseTimedOut()))); code != kerr.RequestTimedOut.Code {
				t.Errorf("%s v%d: a time-out reads as error %d", key.Name(), version, code)
			}
			if IsNotController(req.ResponseKind()) {
				t.Errorf("%s v%d: an empty response reads as NOT_CONTROLLER", key.Name(), version)
			}
		}
	}
}

func TestTheLogNamesTheClient(t *testing.T) {
	for caller, want := range map[Caller]string{
		{Broker: 1}:                "client request",
		{Principal: ids.Anonymous}: "client request by User:ANONYMOUS",
		{Principal: ids.Anonymous, Address: netip.MustParseAddr("192.0.2.1")}: "client request by User:ANONYMOUS from 192.0.2.1",
	} {
		if got := caller.why(); got != want {
			t.Errorf("%+v: %q, want %q", caller, got, want)
		}
	}
}
