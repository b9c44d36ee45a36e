package remote

import (
	"strings"
	"testing"
)

func TestDefaultRegistryIsOnlyForDev(t *testing.T) {
	for brokers, want := range map[string]bool{
		"127.0.0.1:9092": true, "localhost:9093,localhost:9092": true, "localhost:19092": false, "kafka:9092": false, "localhost:9092,kafka:9092": false,
	} {
		if got := isDevCluster(strings.Split(brokers, ",")); got != want {
			t.Errorf("%s: %v", brokers, got)
		}
	}
}
