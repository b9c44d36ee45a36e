package main

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/moldau/moldau/streams/streamstest"
)

func TestStockOverHTTP(t *testing.T) {
	d := streamstest.New(t, inventory, streamstest.Partitions(3))
	in := streamstest.Input(d, movements)
	in.Send("Old Town", movement{"tea", 10})
	in.Send("harbour", movement{"tea", 4})
	in.Send("Old Town", movement{"tea", -3})

	handler, err := newHandler(d.State())
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/stores/Old%20Town": `{"tea":7}`,
		"/stores/harbour":    `{"tea":4}`,
		"/stores/airport":    "404 page not found",
	} {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest("GET", path, nil))
		if got := strings.TrimSpace(response.Body.String()); got != want {
			t.Errorf("GET %s = %s, want %s", path, got, want)
		}
	}
}
