package link

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// These are fields of AlterReplicaLogDirs, between brokers only. See docs/develop/format/peer.md.
const (
	requestField  tagged.Field[request]  = 10_211
	responseField tagged.Field[response] = 10_211

	carrierVersion = 2
)

// A request is what one broker asks of another: a command for the coordinator, or an inquiry.
type request struct {
	Command *linkapi.Command `json:"command,omitempty"`
	Inquiry *inquiry         `json:"inquiry,omitempty"`
}

type response struct {
	Error    string           `json:"error,omitempty"`
	Outcome  *linkapi.Outcome `json:"outcome,omitempty"`
	Progress []progress       `json:"progress,omitempty"`
}

// Peer returns the function that serves the request in the tags, or nil if they have none. The caller must have
// checked that they come from a node of the cluster. The function may take as long as a command.
func (s *Service) Peer(in *kmsg.Tags) func(ctx context.Context, out *kmsg.Tags) {
	req, err := requestField.Get(in)
	if req == nil && err == nil {
		return nil
	}
	return func(ctx context.Context, out *kmsg.Tags) {
		var resp response
		if err == nil {
			resp, err = s.serve(ctx, *req)
		}
		if err != nil {
			resp = response{Error: err.Error()}
		}
		responseField.Set(out, resp)
	}
}

func (s *Service) serve(ctx context.Context, req request) (resp response, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	switch {
	case req.Command != nil:
		resp.Outcome = new(s.run(ctx, *req.Command))
	case req.Inquiry != nil:
		resp.Progress, err = s.inquire(ctx, *req.Inquiry)
	default:
		err = errors.New("its release does not know the request; upgrade every node")
	}
	return resp, err
}

// connect returns the way to other brokers for one command.
func (s *Service) connect() (send SendFunc, done func()) {
	if s.cfg.Connect == nil {
		return nil, func() {}
	}
	return s.cfg.Connect()
}

// ask sends a request to a broker, which may be this one. An error names that broker.
func (s *Service) ask(ctx context.Context, send SendFunc, to ids.NodeID, req request) (resp response, err error) {
	switch {
	case to == s.cfg.Node:
		resp, err = s.serve(ctx, req)
	case to == ids.NoNode || send == nil:
		return resp, errors.New("no broker is active")
	default:
		resp, err = askOther(ctx, send, to, req)
	}
	if err != nil {
		return resp, fmt.Errorf("broker %d: %w", to, err)
	}
	return resp, nil
}

func askOther(ctx context.Context, send SendFunc, to ids.NodeID, req request) (response, error) {
	carrier := &kmsg.AlterReplicaLogDirsRequest{Version: carrierVersion}
	requestField.Set(&carrier.UnknownTags, req)
	carried, err := send(ctx, to, carrier)
	if err != nil {
		return response{}, fmt.Errorf("it does not respond: %w", err)
	}
	resp, err := responseField.Get(&carried.(*kmsg.AlterReplicaLogDirsResponse).UnknownTags)
	switch {
	case err != nil:
		return response{}, err
	case resp == nil:
		return response{}, errors.New("its release has no links; upgrade every node")
	case resp.Error != "":
		return response{}, errors.New(resp.Error)
	}
	return *resp, nil
}
