package schemacmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/formats"
)

// A File is a schema as a user has saved it.
type File struct {
	name   string
	format schema.Format
	text   string // in UTF-8 with LF, so that the same schema is sent from every system
}

// IsFile reports whether an argument that can be a subject or a file is the latter. Subjects
// are often named like files, so only one that exists counts.
func IsFile(arg string) bool {
	info, err := os.Stat(arg)
	return arg == "-" || err == nil && !info.IsDir()
}

// schemaFileFlags say how to read schema files.
type schemaFileFlags struct {
	format     string
	references []string
}

func (f *schemaFileFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.format, "format", "f", "", "avro, protobuf or json; by the file's extension or content if not given")
	cmd.Flags().StringArrayVar(&f.references, "ref", nil, "a schema that the file refers to, NAME=SUBJECT[:VERSION]; may be repeated")
	command.CompleteChoices(cmd, "format", "avro", "protobuf", "json")
	_ = cmd.RegisterFlagCompletionFunc("ref", cobra.NoFileCompletions)
}

// resolveReferences gives each --ref a version.
func (f *schemaFileFlags) resolveReferences(ctx context.Context, client *sr.Client) (all []sr.SchemaReference, err error) {
	for _, arg := range f.references {
		name, target, ok := strings.Cut(arg, "=")
		if !ok || name == "" {
			return nil, command.Usagef("--ref %s: write it as NAME=SUBJECT[:VERSION], where NAME is the Avro type, the Protobuf import or the $ref", arg)
		}
		at, err := ParseSubjectVersion(target)
		if err != nil {
			return nil, err
		}
		found, err := at.Fetch(ctx, client)
		if err != nil {
			return nil, fmt.Errorf("--ref %s: %w", arg, err)
		}
		all = append(all, sr.SchemaReference{Name: name, Subject: at.Subject, Version: found.Version})
	}
	return all, nil
}

// ReadFile reads a file, or standard input for "-". format is the value of --format.
func ReadFile(ctx context.Context, env *command.Env, path, format string) (file File, err error) {
	file.format = schema.Format(strings.ToUpper(format))
	if !slices.Contains([]schema.Format{"", schema.Avro, schema.Protobuf, schema.JSON}, file.format) {
		return file, command.Usagef("--format %s: it must be avro, protobuf or json", format)
	}
	if file.name, file.text, err = env.ReadText(ctx, path); err != nil {
		return file, err
	}
	if file.text = schema.WithLF(file.text); file.format != "" {
		return file, nil
	}
	if file.format, err = schema.DetectFormat(path, file.text); errors.Is(err, schema.ErrUnknownFormat) {
		return file, fmt.Errorf("%s: %w; give --format, or name the file .avsc, .proto or .jsonschema", file.name, err)
	} else if err != nil {
		return file, fmt.Errorf("%s: %w", file.name, err)
	}
	return file, nil
}

func (f File) request(references []sr.SchemaReference) sr.Schema {
	s := sr.Schema{Schema: f.text, References: references}
	_ = s.Type.UnmarshalText([]byte(f.format)) // the formats have the registry's names
	return s
}

// parse parses the file here, with the references from the registry.
func (f File) parse(ctx context.Context, client *sr.Client, subject string, references []sr.SchemaReference) (schema.Schema, error) {
	qualify := func(subject string, references []sr.SchemaReference) (all []schema.Reference) {
		in, _ := schema.SplitSubject(subject)
		for _, r := range references {
			all = append(all, schema.Reference{Name: r.Name, Subject: schema.Qualify(in, r.Subject), Version: r.Version})
		}
		return all
	}
	imports, err := schema.Imports(qualify(subject, references), func(r schema.Reference) (string, []schema.Reference, error) {
		found, err := client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), r.Subject, r.Version)
		return found.Schema.Schema, qualify(r.Subject, found.References), err
	})
	if err != nil {
		return nil, err
	}
	return formats.Parse(schema.Source{Format: f.format, Text: f.text, Imports: imports})
}

// prettySchema indents a schema that is JSON, and ends the text with one line end.
func prettySchema(text string) string {
	var indented bytes.Buffer
	if json.Indent(&indented, []byte(text), "", "  ") == nil {
		text = indented.String()
	}
	return strings.TrimSpace(text) + "\n"
}
