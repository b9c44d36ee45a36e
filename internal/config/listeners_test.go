package config

import (
	"strings"
	"testing"
)

func TestAddressesThatCannotWork(t *testing.T) {
	for _, host := range []string{"h:9092", "<your-ip>", "$HOST", "${HOST}", "*", "a..b", ".a", "[::1", "[::g]", "10.0.0.256", "1.2.3.4.5",
		"224.0.0.1", "255.255.255.255", "[ff02::1]", "a;b", "\"h\"", "h\u00a0", strings.Repeat("a.", 130)} {
		for name, text := range map[string]string{
			"listeners":                           "node.id=1\nlisteners=PLAINTEXT://" + host + ":1",
			"advertised.listeners":                "node.id=1\nadvertised.listeners=PLAINTEXT://" + host + ":1",
			"controller.quorum.voters":            aBroker + "controller.quorum.voters=9@" + host + ":1",
			"controller.quorum.bootstrap.servers": aBroker + "controller.quorum.bootstrap.servers=" + host + ":1",
		} {
			_, err := New(properties(t, text))
			wantError(t, err, ": "+name+": ")
		}
	}
}

func TestUnusualAddressesThatWork(t *testing.T) {
	for _, host := range []string{"", "kafka_1", "Kafka-0.kafka.svc.", "0a1b2c3d4e5f", "123456789012", "127.1", "127.000.000.001", "::1", "[fe80::1%eth0]", "bücher.example"} {
		newBroker(t, properties(t, "node.id=1\nadvertised.listeners=PLAINTEXT://"+host+":1"))
	}
	b := newBroker(t, properties(t, aBroker+"log.dirs=/d\ncontroller.quorum.bootstrap.servers=localhost:0,localhost:9093"))
	if len(b.Warnings) != 1 || !strings.Contains(b.Warnings[0], `"localhost:0": port 0`) {
		t.Errorf("one of two controllers cannot be reached: warnings %q", b.Warnings)
	}
}

func TestListenerIsAdvertisedOnce(t *testing.T) {
	for _, text := range []string{
		"node.id=1\nadvertised.listeners=PLAINTEXT://a:1,plaintext://b:1",
		aController + someVoters + "advertised.listeners=CONTROLLER://a:1,CONTROLLER://a:2",
	} {
		_, err := New(properties(t, text))
		wantError(t, err, "advertised.listeners: ", "have the same listener name")
	}
	newBroker(t, properties(t, "node.id=1\nadvertised.listeners=PLAINTEXT://a:1,plaintext://a:1"))
}
