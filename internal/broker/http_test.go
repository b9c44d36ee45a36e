package broker

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// anyHTTPPort is the setting for a node whose URL is known once it has started.
var anyHTTPPort = []string{"http.listener", "127.0.0.1:0"}

func httpGet(url string) (status int, body []byte, err error) {
	client := http.Client{Transport: sockets.ForHTTP(&http.Transport{DisableKeepAlives: true, DisableCompression: true})}
	resp, err := client.Get(url)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}

// awaitStatus waits until url has this status in its body, and returns the body and the HTTP status.
func awaitStatus(t *testing.T, url, want string) (r readiness, code int) {
	t.Helper()
	wait.Until(t, url+" reports "+want, func() bool {
		var body []byte
		code, body, _ = httpGet(url)
		return json.Unmarshal(body, &r) == nil && r.Status == want
	})
	return r, code
}

func TestReadinessReportsRecovery(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		h := newHarness(t)
		addr := h.FreeAddr()
		h.addSettings("http.listener", addr, "num.recovery.threads.per.data.dir", "1")
		n, url := h.AddNode(1, inproc.Combined), "http://"+addr
		h.StartNodes(n)
		cl := h.clientAt(n.Addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 4, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		for p := range int32(4) {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		h.StopNodes(n)

		disk := &slowOpen{FS: n.FS, name: "t-3", release: make(chan struct{})}
		release := sync.OnceFunc(func() { close(disk.release) })
		defer release()
		n.FS = disk
		started := make(chan error, 1)
		go func() { started <- n.Start(t.Context()) }()
		want := readiness{"recovering", "opened 3 of 4 logs", 3, 4}
		wait.Until(t, "three logs are open", func() bool {
			got, code := awaitStatus(t, url+"/readyz", "recovering")
			return got == want && code == http.StatusServiceUnavailable
		})
		if _, code := awaitStatus(t, url+"/livez", "alive"); code != http.StatusOK {
			t.Errorf("/livez during recovery: status %d", code)
		}
		scrapeURL(t, url).expect(t, series{"moldau_recovery_progress_ratio": 0.75, "moldau_node_ready": 0})

		release()
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		if _, code := awaitStatus(t, url+"/readyz?in_sync=true", "ready"); code != http.StatusOK {
			t.Errorf("/readyz of a node that serves: status %d", code)
		}
		for path, want := range map[string]int{"/readyz?in_sync=maybe": http.StatusBadRequest, "/debug/pprof/": http.StatusNotFound} {
			if code, body, err := httpGet(url + path); code != want {
				t.Errorf("%s: status %d, %s, %v; want %d", path, code, body, err, want)
			}
		}
		h.StopNodes(n)
		if _, _, err := httpGet(url + "/livez"); err == nil {
			t.Error("a stopped node still serves HTTP")
		}
	})
}

// slowOpen makes the files of one partition wait for release.
type slowOpen struct {
	vfs.FS
	name    string
	release chan struct{}
}

func (s *slowOpen) Open(name string) (vfs.File, error) {
	if strings.Contains(name, s.name) {
		<-s.release
	}
	return s.FS.Open(name)
}

func TestNodesWithOneRoleServeHTTP(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 3, anyHTTPPort...)
		s.start(1, 2, 3, 11)
		controller, broker := s.nodes[1].Broker, s.nodes[11].Broker
		awaitStatus(t, controller.HTTPURL()+"/readyz", "ready")
		awaitSum(t, series{"moldau_controller_active": 1, `moldau_cluster_brokers{state="active"}`: 1}, controller, s.nodes[2].Broker, s.nodes[3].Broker)
		scrape(t, controller).expect(t, series{`moldau_node_info{node_id="1",rack="",roles="controller"}`: 1, "moldau_replicas": absent})
		scrape(t, broker).expect(t, series{"moldau_replicas": 0, "moldau_controller_active": absent})

		s.node(11).Crash()
		s.node(2).Crash()
		s.node(3).Crash()
		if _, code := awaitStatus(t, controller.HTTPURL()+"/readyz", "no_quorum"); code != http.StatusServiceUnavailable {
			t.Errorf("/readyz without a quorum: status %d", code)
		}
		awaitSum(t, series{"moldau_controller_active": 0, "moldau_quorum_leader_id": -1, "moldau_cluster_topics": absent}, controller)
		s.start(2)
		awaitAbove(t, controller, "moldau_quorum_last_election_duration_seconds", 0)
	})
}

func TestHTTPPortInUse(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		taken, err := sockets.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer taken.Close()
		disk, setting := vfs.NewMem(), [2]string{"http.listener", taken.Addr().String()}
		err = newTestBroker(t, disk, setting).Start(t.Context())
		if want := "set http.listener to a free port"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if _, err := disk.Stat("/data"); err == nil {
			t.Error("the data directory was created")
		}

		b := newTestBroker(t, disk, setting)
		b.cfg.HTTP.NextFreePort = true
		if err := b.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer stopped(t, b)
		if port, _ := strconv.Atoi(strings.TrimPrefix(b.HTTPURL(), "http://127.0.0.1:")); port <= taken.Addr().(*net.TCPAddr).Port {
			t.Errorf("the node is at %s, want a port above that of %s", b.HTTPURL(), taken.Addr())
		}
	})
}
