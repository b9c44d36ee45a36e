package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

const (
	registryURLEnv  = "MOLDAU_REGISTRY_URL"
	devRegistryPort = 8081
)

// The error codes of a registry that the commands tell apart.
const (
	codeNoSubject     = 40401
	codeNoVersion     = 40402
	codeNoSchema      = 40403
	codeSubjectHidden = 40404 // soft-deleted
	codeVersionHidden = 40406
	codeNoLevel       = 40408
)

var registryService = restService{
	noun: "registry", starter: "moldau registry serve", flag: "registry", env: registryURLEnv, port: devRegistryPort,
	ofContext: func(c clusterContext) string { return c.RegistryURL }, contextFlag: "registry-url",
}

// addRegistryFlag adds --registry to a command that is a client of brokers.
func addRegistryFlag(cmd *cobra.Command, value *string) {
	cmd.Flags().StringVar(value, "registry", "", "the schema registry's URL ($"+registryURLEnv+")")
	_ = cmd.RegisterFlagCompletionFunc("registry", cobra.NoFileCompletions)
}

// registry returns a client of the registry that belongs to these brokers, or nil if none is known. named
// is false for the default. That is the registry of moldau dev, and another cluster's ids mean something
// else there, so it goes only with that command's address.
func (f *clientFlags) registry(flag string) (client *sr.Client, named bool, err error) {
	seeds, err := f.seeds()
	if err != nil {
		return nil, false, err
	}
	text := cmp.Or(flag, f.secFlags.env(registryURLEnv), f.registryURL)
	if named = text != ""; !named {
		if !isDevCluster(seeds) {
			return nil, false, nil
		}
		text = devAddress(devRegistryPort)
	}
	base, err := registryService.parseURL(text)
	if err != nil {
		return nil, false, err
	}
	rest := &restFlags{p: f.p, service: registryService, url: text, timeout: f.timeout, context: f.context, secFlags: f.secFlags, brokers: f}
	client, err = newRegistryClient(rest, base)
	return client, named, err
}

func isDevCluster(seeds []string) bool {
	found := false
	for _, seed := range seeds {
		host, port, _ := net.SplitHostPort(seed)
		if !isLoopback(host) {
			return false
		}
		found = found || port == defaultPort
	}
	return found
}

func errNoRegistryNamed(what string) error {
	return advisedf("%s needs the schema registry of these brokers; name it with --registry, $%s or moldau ctx add --registry-url", what, registryURLEnv)
}

// registry returns a client of the registry that the flags name.
func (f *restFlags) registry() (*sr.Client, error) {
	if err := f.resolve(); err != nil {
		return nil, err
	}
	return newRegistryClient(f, f.server)
}

func newRegistryClient(f *restFlags, base *url.URL) (*sr.Client, error) {
	public := *base
	public.User = nil // the client quotes its URL in errors
	return sr.NewClient(sr.URLs(public.String()), sr.HTTPClient(&http.Client{Transport: &registryTransport{flags: f}}))
}

// A registryTransport sends the requests of a registry client as restFlags does those to a worker.
type registryTransport struct {
	mu    sync.Mutex // one request at a time, since each may log in
	flags *restFlags
}

// A transportError is a complete message, which the client wraps in its own.
type transportError struct{ error }

func (e transportError) Unwrap() error { return e.error }

// RoundTrip implements http.RoundTripper. A response that it returns is a success or a registry's error.
func (t *registryTransport) RoundTrip(req *http.Request) (resp *http.Response, err error) {
	var payload []byte
	if req.Body != nil {
		defer req.Body.Close()
		if payload, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.flags
	if err = f.resolve(); err == nil {
		resp, err = t.exchange(req, payload)
	}
	// A long cat can outlast a token, so this is not only for the first request.
	if hasStatus(err, http.StatusUnauthorized) && f.server.User == nil {
		if err = f.logIn(req.Context()); err == nil {
			resp, err = t.exchange(req, payload)
		}
	}
	if err != nil {
		return nil, transportError{err}
	}
	return resp, nil
}

func (t *registryTransport) exchange(req *http.Request, payload []byte) (*http.Response, error) {
	f, target := t.flags, *req.URL
	tlsConfig, err := f.tlsConfig()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(req.Context(), f.timeout)
	defer cancel()
	target.User = f.server.User
	resp, text, err := f.send(ctx, tlsConfig, req.Method, target.String(), payload)
	if err != nil {
		return nil, cmp.Or(req.Context().Err(), f.unreachable(f.server.Redacted(), req.Method, err))
	}
	var failure restError
	switch {
	case resp.StatusCode == http.StatusUnauthorized:
		return nil, decodeResponse(f.server.Redacted(), resp, text, nil)
	case resp.StatusCode < http.StatusMultipleChoices && json.Valid(text):
	case resp.StatusCode >= http.StatusBadRequest && json.Unmarshal(text, &failure) == nil && failure.Code != 0 && failure.Code != http.StatusNotFound:
	default:
		return nil, fmt.Errorf("%s responded %s, and not as a schema registry does; name one with --registry", f.server.Redacted(), resp.Status)
	}
	resp.Body = io.NopCloser(bytes.NewReader(text))
	return resp, nil
}

// plainRegistryError drops what the client has added to an error of the transport.
func plainRegistryError(err error) error {
	if plain, ok := errors.AsType[transportError](err); ok {
		return plain.error
	}
	return err
}

func hasRegistryCode(err error, codes ...int) bool {
	e, ok := errors.AsType[*sr.ResponseError](err)
	return ok && slices.Contains(codes, e.ErrorCode)
}

func hasRegistryStatus(err error, status int) bool {
	e, ok := errors.AsType[*sr.ResponseError](err)
	return ok && e.StatusCode == status
}

// A subjectVersion is a parsed SUBJECT[:VERSION].
type subjectVersion struct {
	subject string
	version int // or serde.Latest
}

// cutVersion splits off what follows the last colon if that is a version. The colons of a context, as
// in :.staging:7, belong to the subject.
func cutVersion(arg string) (subject, version string) {
	_, name := schema.SplitSubject(arg)
	i := strings.LastIndexByte(name, ':')
	if version = name[i+1:]; i < 0 || version != "latest" && (version == "" || strings.Trim(version, "-0123456789") != "") {
		return arg, ""
	}
	return strings.TrimSuffix(arg, ":"+version), version
}

func parseSubjectVersion(arg string) (subjectVersion, error) {
	subject, version := cutVersion(arg)
	if version == "" || version == "latest" {
		return subjectVersion{subject, serde.Latest}, checkSubject(subject)
	}
	n, err := strconv.ParseInt(version, 10, 32)
	if err != nil || n < 1 {
		return subjectVersion{}, usagef("%s: the version must be latest, or a number from 1", arg)
	}
	return subjectVersion{subject, int(n)}, checkSubject(subject)
}

// checkSubject rejects the names that would turn a URL into that of another resource.
func checkSubject(subject string) error {
	if subject == "" || subject == "." || subject == ".." {
		return usagef("%q is not the name of a subject", subject)
	}
	return nil
}

func (v subjectVersion) fetch(ctx context.Context, client *sr.Client) (sr.SubjectSchema, error) {
	found, err := client.SchemaByVersion(ctx, v.subject, v.version)
	if err == nil {
		err = checkContext(ctx, client, v.subject, found, codeNoVersion)
	}
	return found, v.explain(err)
}

// lookUpSchema returns the version of a subject that has a schema.
func lookUpSchema(ctx context.Context, client *sr.Client, subject string, s sr.Schema) (sr.SubjectSchema, error) {
	found, err := client.LookupSchema(ctx, subject, s)
	if err == nil {
		err = checkContext(ctx, client, subject, found, codeNoSchema)
	}
	return found, err
}

// checkContext undoes a registry's search in other contexts, whose ids mean other schemas. If found comes
// from there, the error has codeNoSubject or else code. An alias or a URL may also have led there, by right.
func checkContext(ctx context.Context, client *sr.Client, subject string, found sr.SubjectSchema, code int) error {
	asked, _ := schema.SplitSubject(subject)
	if in, _ := schema.SplitSubject(found.Subject); in == asked || in == schema.DefaultContext {
		return nil
	}
	versions, err := client.SubjectVersions(ctx, subject) // a list has only the subject's own
	if err != nil {
		return err
	}
	if slices.Contains(versions, found.Version) {
		if own, err := client.SchemaByVersion(ctx, subject, found.Version); err != nil || own.Subject == found.Subject {
			return err
		}
	}
	return &sr.ResponseError{StatusCode: http.StatusNotFound, ErrorCode: code, Message: fmt.Sprintf("only subject %q has that schema", found.Subject)}
}

func (v subjectVersion) explain(err error) error {
	switch {
	case hasRegistryCode(err, codeNoSubject) && hasSchemaExtension(v.subject):
		return fmt.Errorf("there is neither a file nor a subject %q; check the path, or list subjects with moldau schema ls", v.subject)
	case hasRegistryCode(err, codeNoSubject):
		return fmt.Errorf("subject %q does not exist; list subjects with moldau schema ls", v.subject)
	case hasRegistryCode(err, codeNoVersion):
		return fmt.Errorf("subject %q has no version %d; list its versions with moldau schema ls %s", v.subject, v.version, prose.ShellWord(v.subject))
	}
	return err
}
