package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/server"
)

// InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState: v0
// ReadShareGroupStateSummary: v1
//
// They are for nodes, which send them for one partition each, many at once over one connection.
func init() {
	for key, version := range map[kmsg.Key]int16{
		kmsg.InitializeShareGroupState: 0, kmsg.ReadShareGroupState: 0, kmsg.WriteShareGroupState: 0,
		kmsg.DeleteShareGroupState: 0, kmsg.ReadShareGroupStateSummary: 1,
	} {
		register(API{Key: key, Min: version, Max: version, serve: shareGroupState, nodesOnly: true, overlap: server.OverlapFromNodes})
	}
}

func shareGroupState(h *Handlers, x *server.Exchange) {
	message := kmsg.Key(x.Key).Request()
	if !decode(x, message) {
		return
	}
	req, err := share.ParseRequest(message)
	if err != nil {
		x.Close(err)
		return
	}
	x.Defer()
	x.FreeBody()
	h.ShareStates.Local.Request(h.coordinatorPartition(&shareCoordinator, req.Key.String()), req, false, func(response any, err error) {
		result := share.ResultOf(response, err)
		reply(x, req.Response(&result.State, code(result.Err)))
	})
}
