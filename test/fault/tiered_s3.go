//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/moldau/moldau/test/harness/nodes"
)

const (
	// These two are as in tiered.sh. The port counts from the first of the cluster.
	s3Bucket    = "fault"
	s3ProxyPort = 9

	s3StartMax = 2 * time.Minute
)

// s3Server is the S3 server's process, behind a proxy that notes which objects the server owes to the
// brokers. The server does not promise to keep them through a kill, and such a loss is not Moldau's.
type s3Server struct {
	process    *nodes.Node
	client     *minio.Client // bypasses the proxy
	proxy      *http.Server
	downloaded atomic.Int64 // bytes

	mu   sync.Mutex
	owed map[string]bool // by key: true once it is acknowledged, false once its deletion is requested
}

// newS3Server starts only the proxy. The environment has the server's address and keys.
func newS3Server(command []string, dir string, proxyPort int) (*s3Server, error) {
	endpoint, err := url.Parse(os.Getenv("AWS_ENDPOINT_URL"))
	if err != nil || endpoint.Hostname() != "127.0.0.1" || len(command) == 0 {
		return nil, errors.New("-tiered needs the command and the environment of an S3 server on loopback; run tiered.sh")
	}
	s := &s3Server{process: nodes.FromCommand(0, command, filepath.Join(dir, "s3.log")), owed: make(map[string]bool)}
	s.client, err = minio.New(endpoint.Host, &minio.Options{Creds: credentials.NewEnvAWS(), Region: os.Getenv("AWS_REGION"), MaxRetries: 1})
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", proxyPort))
	if err != nil {
		return nil, err
	}
	s.proxy = &http.Server{Handler: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = endpoint.Scheme, endpoint.Host // the Host header is signed
			s.noteRequest(r.Out)
		},
		Transport:      &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64},
		ModifyResponse: s.noteResponse,
		// The brokers see a broken connection, as they would without the proxy.
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:     log.New(io.Discard, "", 0),
	}}
	go func() { _ = s.proxy.Serve(listener) }() // until close
	return s, nil
}

func (s *s3Server) close() {
	_ = s.proxy.Close()
	s.process.Kill()
}

// start returns once the bucket takes writes.
func (s *s3Server) start(ctx context.Context) error {
	if err := s.process.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s3StartMax)
	defer cancel()
	for {
		_ = s.client.MakeBucket(ctx, s3Bucket, minio.MakeBucketOptions{}) // the write shows whether it exists
		_, err := s.client.PutObject(ctx, s3Bucket, "ready", strings.NewReader("1"), 1, minio.PutObjectOptions{})
		if err == nil {
			return nil
		}
		if s.process.Ended() || pause(ctx, 200*time.Millisecond) != nil {
			return fmt.Errorf("the S3 server did not start: %w; see %s", err, s.process.Log)
		}
	}
}

func objectKey(r *http.Request) string { return strings.TrimPrefix(r.URL.Path, "/"+s3Bucket+"/") }

func (s *s3Server) noteRequest(r *http.Request) {
	var deletion struct {
		Keys []string `xml:"Object>Key"`
	}
	switch {
	case r.Method == http.MethodDelete:
		deletion.Keys = []string{objectKey(r)}
	case r.Method == http.MethodPost && r.URL.Query().Has("delete"):
		body, _ := io.ReadAll(r.Body) // the server rejects a request that was cut short
		r.Body = io.NopCloser(bytes.NewReader(body))
		_ = xml.Unmarshal(body, &deletion)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range deletion.Keys {
		s.owed[key] = false
	}
}

func (s *s3Server) noteResponse(resp *http.Response) error {
	switch r := resp.Request; {
	case resp.StatusCode == http.StatusPartialContent:
		s.downloaded.Add(resp.ContentLength)
	case resp.StatusCode == http.StatusOK && r.Method == http.MethodPut:
		s.mu.Lock()
		defer s.mu.Unlock()
		if _, known := s.owed[objectKey(r)]; !known {
			s.owed[objectKey(r)] = true
		}
	}
	return nil
}

// checkDurability reads every object that the server owes.
func (s *s3Server) checkDurability(ctx context.Context) error {
	if s.process.Ended() {
		s.process.Kill()
		if err := s.start(ctx); err != nil {
			return err
		}
	}
	s.mu.Lock()
	owed := maps.Clone(s.owed)
	s.mu.Unlock()
	maps.DeleteFunc(owed, func(_ string, owed bool) bool { return !owed })
	for key := range owed {
		object, err := s.client.GetObject(ctx, s3Bucket, key, minio.GetObjectOptions{})
		if err == nil {
			_, err = io.Copy(io.Discard, object)
			object.Close()
		}
		if err != nil {
			return fmt.Errorf("the S3 server, not Moldau, has lost %s, which it had acknowledged: %w", key, err)
		}
	}
	fmt.Printf("the S3 server has all %d objects that it acknowledged and nobody deleted\n", len(owed))
	return nil
}
