package recordcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/cli/schemacmd"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/serde"
)

// encodeFlags are the flags with which put encodes JSON.
type encodeFlags struct {
	registry   string
	key, value partEncoding
}

// A partEncoding is the schema of keys or of values.
type partEncoding struct {
	schema, message string
	encoder         *records.Encoder // set by prepare, if there is a schema
}

func (f *encodeFlags) add(cmd *cobra.Command, conn *remote.Brokers) {
	fl := cmd.Flags()
	fl.StringVar(&f.value.schema, "schema", "", "encode values from JSON with this schema: SUBJECT[:VERSION] or FILE")
	fl.StringVar(&f.key.schema, "key-schema", "", "encode keys from JSON with this schema: SUBJECT[:VERSION] or FILE")
	fl.StringVar(&f.value.message, "message", "", "the Protobuf message of --schema; the first if not given")
	fl.StringVar(&f.key.message, "key-message", "", "the Protobuf message of --key-schema")
	remote.AddRegistryFlag(cmd, &f.registry)
	for _, flag := range []string{"schema", "key-schema"} {
		_ = cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, _ string) (subjects []string, _ cobra.ShellCompDirective) {
			conn.Timeout, conn.SecurityFlags.NoPrompt = remote.CompletionTimeout(cmd), true
			if client, _, _ := conn.Registry(f.registry); client != nil {
				subjects, _ = client.Subjects(cmd.Context())
			}
			return slices.DeleteFunc(subjects, func(s string) bool { return display.SafeText(s) != s }), cobra.ShellCompDirectiveDefault
		})
	}
}

func (f *encodeFlags) check(changed func(string) bool) error {
	for _, prefix := range []string{"", "key-"} {
		e := f.value
		if prefix != "" {
			e = f.key
		}
		switch {
		case changed(prefix+"schema") && (e.schema == "" || e.schema == "-"): // as from an unset shell variable
			return command.Usagef("--%sschema must name a subject or a file", prefix)
		case e.message != "" && e.schema == "":
			return command.Usagef("--%smessage needs --%[1]sschema", prefix)
		}
	}
	if f.registry != "" && f.key.schema == "" && f.value.schema == "" {
		return command.Usagef("--registry needs --schema or --key-schema")
	}
	return nil
}

// prepare fetches the schemas, and registers those that are files.
func (f *encodeFlags) prepare(ctx context.Context, conn *remote.Brokers, topic string) error {
	if err := f.check(conn.Flags.Changed); err != nil || f.key.schema == "" && f.value.schema == "" {
		return err
	}
	client, _, err := conn.Registry(f.registry)
	if err != nil {
		return err
	} else if client == nil {
		return remote.NoRegistryError("a schema")
	}
	if err := f.value.prepare(ctx, conn.Env, client, topic+"-value"); err != nil {
		return remote.PlainRegistryError(err)
	}
	return remote.PlainRegistryError(f.key.prepare(ctx, conn.Env, client, topic+"-key"))
}

func (e *partEncoding) prepare(ctx context.Context, env *command.Env, client *sr.Client, subject string) error {
	if e.schema == "" {
		return nil
	}
	at, err := schemacmd.ParseSubjectVersion(e.schema)
	if schemacmd.IsFile(e.schema) {
		var file schemacmd.File
		if file, err = schemacmd.ReadFile(ctx, env, e.schema, ""); err != nil {
			return err
		}
		var stored schemacmd.StoredSchema
		stored, err = schemacmd.Register(ctx, client, subject, file, nil)
		at = schemacmd.SubjectVersion{Subject: subject, Version: stored.Version}
	}
	if err != nil {
		return err
	}
	found, err := at.Fetch(ctx, client)
	if err != nil {
		return err
	}
	s, err := serde.NewRegistry(client).Version(ctx, at.Subject, found.Version)
	switch {
	case err != nil:
		return at.Explain(err)
	case e.message != "" && s.Type() != sr.TypeProtobuf:
		return fmt.Errorf("%s is %v, and only Protobuf has messages; leave out the message", e.schema, s.Type())
	}
	e.encoder = &records.Encoder{Schema: s, Message: e.message}
	return nil
}

// skips reports whether r is a blank line among lines of JSON.
func (f *encodeFlags) skips(r *kgo.Record) bool {
	return f.value.encoder != nil && r.Key == nil && r.Value != nil && len(bytes.TrimSpace(r.Value)) == 0
}

func (f *encodeFlags) encode(r *kgo.Record) (err error) {
	if f.key.encoder != nil {
		err = f.key.encoder.Encode(context.Background(), r, records.Key)
	}
	if err == nil && f.value.encoder != nil {
		err = f.value.encoder.Encode(context.Background(), r, records.Value)
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		err = fmt.Errorf("%w; each value must be JSON on one line, as jq -c prints it", err)
	}
	return err
}
