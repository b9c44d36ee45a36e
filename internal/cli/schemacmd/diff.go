package schemacmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/schema"
)

const schemaDiffHelp = `Show how two schemas differ. Each is SUBJECT[:VERSION] or a file. With one subject, its version is compared
with the one before. Both are printed in the same way first, so layout and line ends make no difference.`

// schemaDifference is the JSON of schema diff.
type schemaDifference struct {
	Old   string `json:"old"`
	New   string `json:"new"`
	Equal bool   `json:"equal"`
	Diff  string `json:"diff"`
}

// A diffSide is one of the two schemas.
type diffSide struct {
	File
	subject    string // "" for a file
	references []sr.SchemaReference
}

func schemaDiff(env *command.Env) *cobra.Command {
	var files schemaFileFlags
	var exitCode bool
	cmd := schemaCommand(env, &cobra.Command{
		Use:     "diff OLD [NEW]",
		Short:   "Compare two versions, or a version and a file",
		Long:    schemaDiffHelp,
		Example: "  moldau schema diff orders-value\n  moldau schema diff orders-value:1 orders-value:3\n  moldau schema diff orders-value order.avsc",
		Args:    command.Args(1, 2, "one subject, or two subjects or files"),
	}, "text", func(ctx context.Context, r *schemaRun, args []string) error {
		d, err := r.compare(ctx, &files, args)
		if err != nil {
			return err
		} else if r.output.JSON() {
			err = display.PrintJSON(env.Stdout, d)
		} else {
			_, err = fmt.Fprint(r.env.Stdout, d.Diff)
		}
		if err == nil && exitCode && !d.Equal {
			return command.ErrSilent
		}
		return err
	})
	files.add(cmd)
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, "exit with status 1 if the schemas differ")
	return orFiles(cmd)
}

func (r *schemaRun) compare(ctx context.Context, files *schemaFileFlags, args []string) (d schemaDifference, err error) {
	if len(args) == 1 {
		if args, err = withPrevious(ctx, r.client, args[0]); err != nil {
			return d, err
		}
	}
	var sides [2]diffSide
	for i, arg := range args {
		if sides[i], err = r.readSide(ctx, files, arg); err != nil {
			return d, err
		}
	}
	var texts [2][]byte
	for i, side := range sides {
		if side.subject == "" && len(files.references) == 0 { // the file probably has those of the version
			side.subject, side.references = sides[1-i].subject, sides[1-i].references
		}
		texts[i] = []byte(r.diffText(ctx, side))
	}
	d = schemaDifference{Old: sides[0].name, New: sides[1].name}
	_, d.Diff, _ = strings.Cut(string(diff.Diff(d.Old, texts[0], d.New, texts[1])), "\n") // the first line is a command
	d.Equal = d.Diff == ""
	return d, nil
}

// withPrevious returns the arguments that compare a version with the one before it.
func withPrevious(ctx context.Context, client *sr.Client, arg string) ([]string, error) {
	if IsFile(arg) {
		return nil, command.Usagef("%s is a file; name a subject or another file to compare it with", arg)
	}
	at, err := ParseSubjectVersion(arg)
	if err != nil {
		return nil, err
	}
	found, err := at.Fetch(ctx, client)
	if err != nil {
		return nil, err
	}
	versions, err := client.SubjectVersions(ctx, at.Subject)
	if err != nil {
		return nil, err
	}
	if versions = slices.DeleteFunc(versions, func(v int) bool { return v >= found.Version }); len(versions) == 0 {
		return nil, fmt.Errorf("subject %q has no version before %d; name a file or another subject to compare it with", at.Subject, found.Version)
	}
	return []string{fmt.Sprintf("%s:%d", at.Subject, slices.Max(versions)), fmt.Sprintf("%s:%d", at.Subject, found.Version)}, nil
}

func (r *schemaRun) readSide(ctx context.Context, files *schemaFileFlags, arg string) (side diffSide, err error) {
	if IsFile(arg) {
		if side.File, err = ReadFile(ctx, r.env, arg, files.format); err == nil {
			side.references, err = files.resolveReferences(ctx, r.client)
		}
		return side, err
	}
	at, err := ParseSubjectVersion(arg)
	if err != nil {
		return side, err
	}
	found, err := at.Fetch(ctx, r.client)
	file := File{fmt.Sprintf("%s:%d", at.Subject, found.Version), schema.Format(found.Type.String()), found.Schema.Schema}
	return diffSide{file, at.Subject, found.References}, err
}

// diffText ends with the references, because a version can differ in nothing else.
func (r *schemaRun) diffText(ctx context.Context, side diffSide) string {
	text := side.text
	if parsed, err := side.parse(ctx, r.client, side.subject, side.references); err == nil {
		text = parsed.Canonical()
	} else {
		r.env.Warn(fmt.Sprintf("%s cannot be parsed, so its text is compared as it is: %v", side.name, remote.PlainRegistryError(err)))
	}
	text = prettySchema(text)
	for _, ref := range side.references {
		text += fmt.Sprintf("reference %s=%s:%d\n", ref.Name, ref.Subject, ref.Version)
	}
	return text
}
