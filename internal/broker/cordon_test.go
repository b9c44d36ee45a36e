package broker

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestCordonedDirectoryGetsNoReplicas(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := started(t, vfs.NewMem(), [2]string{"log.dirs", "/data,/more"})
		defer stopped(t, b)
		cl := clientOf(t, b)
		defer cl.Close()
		adm := kadm.NewClient(cl)
		altered, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: new("/data/")}}, 1)
		if err != nil || altered[0].Err != nil {
			t.Fatal(altered, err)
		}
		produce(t, b, "t")

		described, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
		if err != nil || len(described.Dirs) != 2 {
			t.Fatal(described, err)
		}
		cordoned, open := described.Dirs[0], described.Dirs[1]
		if !cordoned.IsCordoned || len(cordoned.Topics) != 0 || open.IsCordoned || len(open.Topics) != 1 {
			t.Errorf("the directories are %+v", described.Dirs)
		}
		moved, err := adm.AlterBrokerReplicaLogDirs(t.Context(), 1, kadm.AlterReplicaLogDirsReq{cordoned.Dir: {"t": {0: {}}}})
		if err != nil || !errors.Is(moved["t"][0].Err, kerr.InvalidReplicaAssignment) {
			t.Errorf("a move into the directory: %+v, %v", moved, err)
		}
	})
}
