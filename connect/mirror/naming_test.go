package mirror

import "testing"

func TestSelects(t *testing.T) {
	cfg, _ := Source.Settings.Parse(map[string]string{"source.cluster.alias": "a", "target.cluster.alias": "b", "offsets.storage.topic": "a.own"})
	n := newNaming(cfg)
	for topic, want := range map[string]bool{
		"t": true, "c.t": true, "a.t": true, "ab.t": true, "t.b": true, "reconnect-status": true,
		"b.t": false, "c.b.t": false, "a.a.t": false, "own": false, "__x": false, "mm2-status.c.internal": false, "c.checkpoints.internal": false,
		"connect-configs": false, "docker-connect-status": false, "connect-cluster-offsets": false,
	} {
		if got := n.selects(topic, false); got != want {
			t.Errorf("selects(%q) = %v", topic, got)
		}
	}
	if n.selects("a.t", true) {
		t.Error("a cluster that is mirrored onto itself mirrors its copies")
	}
}
