package config

import (
	"slices"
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
	b := newBroker(t, properties(t, "node.id=1\nadvertised.listeners=PLAINTEXT://a:1,plaintext://b:1"))
	wantWarning(t, b, "advertised.listeners: PLAINTEXT://a:1 and PLAINTEXT://b:1 have the same listener name")
	if want := []Listener{{"PLAINTEXT", "a", 1}}; !slices.Equal(b.Advertised, want) {
		t.Errorf("advertised %v, want %v", b.Advertised, want)
	}
	c := newBroker(t, properties(t, aController+someVoters+"advertised.listeners=CONTROLLER://a:1,CONTROLLER://a:2"))
	wantWarning(t, c, "have the same listener name")
	if c.ControllerAt.Port != 1 {
		t.Errorf("the controller is advertised at %v, want its first address", c.ControllerAt)
	}
	if b := newBroker(t, properties(t, "node.id=1\nlog.dirs=/d\nadvertised.listeners=PLAINTEXT://a:1,plaintext://a:1")); len(b.Warnings) > 0 {
		t.Errorf("one address given twice: warnings %q", b.Warnings)
	}
}

func TestUnusedAddressDoesNotStopTheStart(t *testing.T) {
	const single = "node.id=1\ncontroller.listener.names=CONTROLLER\n"
	const unusedListener = single + "listeners=PLAINTEXT://localhost:1,CONTROLLER://$HOST:2\n"
	const unusedAdvertised = single + "listeners=PLAINTEXT://localhost:1,CONTROLLER://localhost:2\n" +
		"advertised.listeners=PLAINTEXT://localhost:1,CONTROLLER://$HOST:2\n"
	for _, text := range []string{
		unusedListener,
		unusedAdvertised,
		unusedAdvertised + "controller.quorum.voters=1@localhost:2,2@localhost:3,3@localhost:4",
		aBroker + someVoters + "advertised.listeners=PLAINTEXT://localhost:1,CONTROLLER://$HOST:2",
		aController + someVoters + "advertised.listeners=PLAINTEXT://$HOST:1",
	} {
		b := newBroker(t, properties(t, text))
		wantWarning(t, b, "is not used, and cannot work: the host is not a valid host name")
		if b.ControllerAt != (Listener{}) {
			t.Errorf("other nodes are sent to %v:\n%s", b.ControllerAt, text)
		}
	}
	for _, text := range []string{
		unusedListener + "controller.listener.enable=true",
		unusedAdvertised + "controller.listener.enable=true",
		aController + someVoters + "advertised.listeners=CONTROLLER://$HOST:2",
	} {
		_, err := New(properties(t, text))
		wantError(t, err, `listeners: "CONTROLLER://$HOST:2": the host is not`)
	}
}
