package schemacmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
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

func hasRegistryCode(err error, codes ...int) bool {
	e, ok := errors.AsType[*sr.ResponseError](err)
	return ok && slices.Contains(codes, e.ErrorCode)
}

// A SubjectVersion is a parsed SUBJECT[:VERSION].
type SubjectVersion struct {
	Subject string
	Version int // or serde.Latest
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

// ParseSubjectVersion parses SUBJECT[:VERSION]. The default version is the latest.
func ParseSubjectVersion(arg string) (SubjectVersion, error) {
	subject, version := cutVersion(arg)
	if version == "" || version == "latest" {
		return SubjectVersion{subject, serde.Latest}, checkSubject(subject)
	}
	n, err := strconv.ParseInt(version, 10, 32)
	if err != nil || n < 1 {
		return SubjectVersion{}, command.Usagef("%s: the version must be latest, or a number from 1", arg)
	}
	return SubjectVersion{subject, int(n)}, checkSubject(subject)
}

// checkSubject rejects the names that would turn a URL into that of another resource.
func checkSubject(subject string) error {
	if subject == "" || subject == "." || subject == ".." {
		return command.Usagef("%q is not the name of a subject", subject)
	}
	return nil
}

// Fetch returns the schema of this version.
func (v SubjectVersion) Fetch(ctx context.Context, client *sr.Client) (sr.SubjectSchema, error) {
	found, err := client.SchemaByVersion(ctx, v.Subject, v.Version)
	if err == nil {
		err = checkContext(ctx, client, v.Subject, found, codeNoVersion)
	}
	return found, v.Explain(err)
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

// Explain replaces a registry's error for a missing subject or version with one that names the next
// step.
func (v SubjectVersion) Explain(err error) error {
	switch {
	case hasRegistryCode(err, codeNoSubject) && schema.HasExtension(v.Subject):
		return fmt.Errorf("there is neither a file nor a subject %q; check the path, or list subjects with moldau schema ls", v.Subject)
	case hasRegistryCode(err, codeNoSubject):
		return fmt.Errorf("subject %q does not exist; list subjects with moldau schema ls", v.Subject)
	case hasRegistryCode(err, codeNoVersion):
		return fmt.Errorf("subject %q has no version %d; list its versions with moldau schema ls %s", v.Subject, v.Version, prose.ShellWord(v.Subject))
	}
	return err
}
