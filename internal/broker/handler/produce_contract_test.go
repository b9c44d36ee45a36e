package handler

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/moldau/moldau/internal/broker/contract"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// BenchmarkContract produces uncompressed batches of 500 kB to topics with and without a contract.
func BenchmarkContract(b *testing.B) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `["t-value"]`) }))
	defer registry.Close()
	checker, err := contract.New(contract.Config{URLs: []string{registry.URL}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer checker.Stop()
	for _, size := range []int{100, 1000} {
		for _, validation := range []string{"none", "id"} {
			b.Run(fmt.Sprintf("bytes=%d/validation=%s", size, validation), func(b *testing.B) {
				br := startBrokerOn(b, vfs.OS, b.TempDir())
				defer br.stop()
				br.handlers.Contracts = checker
				br.create("t", 1, "ack.durability", "os", "schema.value.validation", validation)
				builder := record.NewBuilder()
				for builder.SizeBytes() < 500_000 {
					builder.Append(record.NoTimestamp, nil, append(schema.AppendID(nil, 1), make([]byte, size-5)...))
				}
				c := br.dial()
				defer c.close()
				b.SetBytes(int64(builder.SizeBytes()))
				e := c.exchanger(produceRequest(9, -1, "t", builder.MustBuild()))
				b.ReportAllocs()
				for b.Loop() {
					e.once()
				}
				if p, _ := br.table.ByName([]byte("t"), 0); p.Log().EndOffset() == 0 {
					b.Fatal("the batches were rejected")
				}
			})
		}
	}
}
