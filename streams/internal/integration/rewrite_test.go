package integration

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/streams"
)

// rewriteFetches lets edit change the response to each fetch of an instance.
func rewriteFetches(edit func(broker string, req *kmsg.FetchRequest, resp *kmsg.FetchResponse)) streams.Option {
	return streams.ClientOptions(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := sockets.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &rewritingConn{Conn: conn, edit: edit}, nil
	}))
}

type rewritingConn struct {
	net.Conn
	edit     func(string, *kmsg.FetchRequest, *kmsg.FetchResponse)
	fetches  sync.Map // by correlation ID
	response []byte
}

// Write relies on the client writing each request with one call.
func (c *rewritingConn) Write(request []byte) (int, error) {
	header := kbin.Reader{Src: request[4:]}
	if key, version, id := header.Int16(), header.Int16(), header.Int32(); kmsg.Key(key) == kmsg.Fetch {
		header.NullableString() // the client ID
		header.Uvarint()        // no tags
		req := &kmsg.FetchRequest{Version: version}
		if err := req.ReadFrom(header.Src); err != nil {
			return 0, err
		}
		c.fetches.Store(id, req)
	}
	return c.Conn.Write(request)
}

func (c *rewritingConn) Read(p []byte) (int, error) {
	if len(c.response) == 0 {
		frame, err := c.readFrame()
		if err != nil {
			return 0, err
		}
		c.response = kbin.AppendBytes(nil, frame)
	}
	n := copy(p, c.response)
	c.response = c.response[n:]
	return n, nil
}

func (c *rewritingConn) readFrame() ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(c.Conn, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c.Conn, frame); err != nil {
		return nil, err
	}
	stored, ok := c.fetches.LoadAndDelete(int32(binary.BigEndian.Uint32(frame)))
	if !ok {
		return frame, nil
	}
	const headerBytes = 5
	req := stored.(*kmsg.FetchRequest)
	resp := &kmsg.FetchResponse{Version: req.Version}
	if err := resp.ReadFrom(frame[headerBytes:]); err != nil {
		return nil, err
	}
	c.edit(c.RemoteAddr().String(), req, resp)
	return resp.AppendTo(frame[:headerBytes:headerBytes]), nil
}

// eachPartition calls visit with the partitions of a response.
func eachPartition(resp *kmsg.FetchResponse, visit func(topicID [16]byte, p *kmsg.FetchResponseTopicPartition)) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			visit(t.TopicID, &t.Partitions[i])
		}
	}
}
