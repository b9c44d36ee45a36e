package handler

import (
	"fmt"
	"regexp"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// ApiVersions: v0-v5
//
//	v3 client software name and version, features (KIP-511, KIP-584); v4 features whose minimum is 0 (KAFKA-17011);
//	v5 the cluster and node that the client expects (KIP-1242)
//
// A version that we do not know is answered in the form of v0 with error 35 and the
// range of ApiVersions alone, and the connection stays.
func init() {
	register(API{
		Key: kmsg.ApiVersions, Min: 0, Max: apiVersionsMax, serve: apiVersions,
		anyVersion: true, listeners: brokerListeners | controllerListeners,
		Remark: "a newer version gets a version 0 response with UNSUPPORTED_VERSION",
		Rights: "none",
	})
}

const (
	apiVersionsMax = 5

	featureLevel0Since = 4
	expectedNodeSince  = 5
)

// softwareName is what KIP-511 allows as a client's software name and version.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// apiVersionsCache keeps the encoded bodies for one image: the answer changes only with
// the epoch of the features, and clients ask at every connection.
type apiVersionsCache struct {
	current atomic.Pointer[apiVersionsBodies]
}

type apiVersionsBodies struct {
	image  *metadata.Image
	bodies [apiVersionsMax + 1][]byte
}

func apiVersions(h *Handlers, x *server.Exchange) {
	if x.Version > apiVersionsMax || x.Version < 0 {
		x.Version = 0
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.ApiVersions), MaxVersion: apiVersionsMax}}
		reply(x, resp)
		return
	}
	var req kmsg.ApiVersionsRequest
	if !decode(x, &req) {
		return
	}
	if x.Version >= 3 {
		if !softwareName.MatchString(req.ClientSoftwareName) || !softwareName.MatchString(req.ClientSoftwareVersion) {
			resp := kmsg.NewPtrApiVersionsResponse()
			resp.ErrorCode = kerr.InvalidRequest.Code
			reply(x, resp)
			return
		}
		x.Conn.SetSoftware(req.ClientSoftwareName, req.ClientSoftwareVersion)
	}
	if err := h.checkExpectedNode(x, &req); err != nil {
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.ErrorCode = code(err)
		reply(x, resp)
		return
	}
	if asksForProcess(x, &req) {
		resp := buildApiVersions(&brokerAPIs, h.Image(), x.Version)
		maintenance.ProcessField.Set(&resp.UnknownTags, h.Process)
		reply(x, resp)
		return
	}
	apis := &brokerAPIs
	if x.Conn.IsAdminClient() {
		apis = &controllerAPIs
	}
	if millis := x.ThrottleMillis(); millis > 0 || apis != &brokerAPIs { // the cached bodies are a broker's, without a throttle time
		resp := buildApiVersions(apis, h.Image(), x.Version)
		resp.ThrottleMillis = millis
		x.DropMeter()
		reply(x, resp)
		return
	}
	x.ReplyBody(append(x.Buffer(), h.apiVersionsBody(x.Version)...), nil)
}

// checkExpectedNode sends a client back to its bootstrap servers if it means to reach another node.
func (h *Handlers) checkExpectedNode(x *server.Exchange, req *kmsg.ApiVersionsRequest) error {
	const noNode = -1
	switch {
	case x.Version < expectedNodeSince, req.ClusterID == nil && req.NodeID == noNode:
		return nil
	case req.ClusterID == nil || req.NodeID == noNode:
		return kerr.InvalidRequest
	case *req.ClusterID == h.Image().ClusterID() && req.NodeID == int32(h.Node):
		return nil
	}
	const event = "a client expected another node at this address; if that goes on, check advertised.listeners and any proxy"
	if !h.logLimiter.Suppress(event) {
		h.Logger.Warn(event, "peer", x.Conn.RemoteAddr(), "expected_cluster", fmt.Sprintf("%.64s", *req.ClusterID), "expected_node", req.NodeID)
	}
	return kerr.RebootstrapRequired
}

func (h *Handlers) apiVersionsBody(version int16) []byte {
	img := h.Image()
	c := h.apiVersions.current.Load()
	if c == nil || c.image != img {
		c = &apiVersionsBodies{image: img}
		for v := range c.bodies {
			c.bodies[v] = buildApiVersions(&brokerAPIs, img, int16(v)).AppendTo(nil)
		}
		h.apiVersions.current.Store(c)
	}
	return c.bodies[version]
}

func buildApiVersions(apis *apiTable, img *metadata.Image, version int16) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = version
	for _, a := range apis.advertised() {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(a.Key), MinVersion: a.Min, MaxVersion: a.Max})
	}
	for _, f := range metadata.SupportedFeatures() {
		if f.Min == 0 && version < featureLevel0Since {
			continue
		}
		resp.SupportedFeatures = append(resp.SupportedFeatures,
			kmsg.ApiVersionsResponseSupportedFeature{Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max})
	}
	resp.FinalizedFeaturesEpoch = int64(img.Offset)
	for name, level := range img.Features() {
		resp.FinalizedFeatures = append(resp.FinalizedFeatures,
			kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: level, MaxVersionLevel: level})
	}
	return resp
}

// String names the API and its range as the compatibility table does.
func (a API) String() string { return fmt.Sprintf("%s %d-%d", a.Key.Name(), a.Min, a.Max) }
