package handler

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// AlterReplicaLogDirs: v1-v2 (KIP-113). The answer comes when the move has begun; DescribeLogDirs
// shows how far it is.
func init() {
	register(API{
		Key: kmsg.AlterReplicaLogDirs, Min: 1, Max: 2, serve: alterReplicaLogDirs,
		Remark: "a move that is interrupted by a shutdown restarts at the next start",
		Rights: "Alter on the cluster; for the status of links, Describe on the cluster, and on each topic and group that it is to show",
	})
}

func alterReplicaLogDirs(h *Handlers, x *server.Exchange) {
	var req kmsg.AlterReplicaLogDirsRequest
	if !decode(x, &req) || h.serveBackup(x, &req) || h.serveLink(x, &req) {
		return
	}
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	// A request for the backup is small and waits briefly, so it is not parked.
	if _, node := x.Conn.Node(); node && h.BackupPeer != nil && h.BackupPeer(x.Context(), &req.UnknownTags, &resp.UnknownTags) {
		reply(x, resp)
		return
	}
	denied := h.access(x).checkCluster(acl.Alter)
	h.alterAside(x, &req, resp, denied)
	h.claimBucket(x, &req, resp, denied)
	at := map[string]int{} // of a topic in resp
	for i := range req.Dirs {
		d := &req.Dirs[i]
		refused := denied
		if refused == nil && h.Config().Closed(d.Dir) {
			refused = kerr.InvalidReplicaAssignment
		}
		for j := range d.Topics {
			t := &d.Topics[j]
			for _, p := range t.Partitions {
				k, ok := at[t.Topic]
				if !ok {
					k = len(resp.Topics)
					at[t.Topic] = k
					resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic})
				}
				err := refused
				if err == nil {
					err = h.MoveReplica(ids.TopicPartition{Topic: t.Topic, Partition: p}, d.Dir)
				}
				resp.Topics[k].Partitions = append(resp.Topics[k].Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: p, ErrorCode: code(err)})
			}
		}
	}
	reply(x, resp)
}
