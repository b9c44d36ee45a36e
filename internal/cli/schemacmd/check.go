package schemacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/formats"
)

const schemaCheckHelp = `Check that schema files are valid and could be registered. Nothing is changed. The exit status is 1 unless all pass.

The subject of a file is named before it, or is its name without the extension. A file passes if its subject does
not exist yet. Otherwise the subject's compatibility level decides.

With --against no registry is asked: the files are checked against earlier files at --level.`

// allVersions makes a registry check a schema against the versions that the subject's level calls for.
const allVersions = -2

// schemaVerdict is one element of the JSON of schema check.
type schemaVerdict struct {
	File     string   `json:"file"`
	Subject  string   `json:"subject,omitempty"`
	OK       bool     `json:"ok"`
	Result   string   `json:"result"`
	Messages []string `json:"messages"`
}

// The results of a check.
const (
	resultCompatible   = "compatible"
	resultRegistered   = "registered"
	resultNewSubject   = "new subject"
	resultIncompatible = "incompatible"
	resultInvalid      = "invalid"
)

type schemaCheckFlags struct {
	files            schemaFileFlags
	against, imports []string
	level            string
}

// A schemaCheck returns the result for a file and its reasons. An error means that there is no result.
type schemaCheck func(subject string, file File) (result string, messages []string, err error)

func schemaCheckCommand(env *command.Env) *cobra.Command {
	var flags schemaCheckFlags
	cmd := schemaCommand(env, &cobra.Command{
		Use:   "check [SUBJECT=]FILE...",
		Short: "Check that schema files are valid and compatible",
		Long:  schemaCheckHelp,
		Example: "  moldau schema check orders-value order.avsc\n  moldau schema check schemas/*.avsc payments-value=payment.proto\n" +
			"  git show main:order.avsc | moldau schema check order.avsc --against - --level full",
		Args: command.Args(1, -1, "at least one file"),
	}, "text", flags.run)
	flags.files.add(cmd)
	cmd.Flags().StringArrayVar(&flags.against, "against", nil, "check against this `file` instead of the registry; may be repeated, oldest first")
	cmd.Flags().StringArrayVar(&flags.imports, "import", nil, "with --against, a schema that the files refer to, NAME=FILE; repeat it with dependencies first")
	cmd.Flags().StringVar(&flags.level, "level", "", "with --against, the compatibility level (default backward)")
	command.CompleteChoices(cmd, "level", levelNames...)
	cmd.MarkFlagsMutuallyExclusive("against", "ref")
	return orFiles(cmd)
}

func (f *schemaCheckFlags) run(ctx context.Context, r *schemaRun, args []string) error {
	prepare := f.online
	if len(f.against) > 0 {
		prepare = f.offline
	} else if f.level != "" || len(f.imports) > 0 {
		return command.Usagef("--level and --import need --against; a registry uses the subject's level, and --ref")
	}
	check, err := prepare(ctx, r)
	if err != nil {
		return err
	}
	verdicts := checkTargets(args)
	for i := range verdicts {
		v := &verdicts[i]
		if len(f.against) > 0 {
			v.Subject = ""
		} else if err := checkSubject(v.Subject); err != nil {
			return command.Usagef("%s has no subject; write it as SUBJECT=%[1]s", v.File)
		}
		file, err := ReadFile(ctx, r.env, v.File, f.files.format)
		if _, usage := errors.AsType[*command.UsageError](err); usage {
			return err
		} else if err != nil {
			v.Result, v.Messages = resultInvalid, []string{strings.TrimPrefix(err.Error(), file.name+": ")}
		} else if v.Result, v.Messages, err = check(v.Subject, file); err != nil {
			return fmt.Errorf("%s: %w", v.File, err)
		}
		v.OK, v.Messages = v.Result != resultInvalid && v.Result != resultIncompatible, append([]string{}, v.Messages...)
	}
	return r.printVerdicts(verdicts)
}

// checkTargets reads [SUBJECT=]FILE..., or SUBJECT FILE as schema put takes them.
func checkTargets(args []string) (targets []schemaVerdict) {
	if len(args) == 2 && !IsFile(args[0]) && !schema.HasExtension(args[0]) && !strings.Contains(args[0], "=") {
		return []schemaVerdict{{Subject: args[0], File: args[1]}}
	}
	for _, arg := range args {
		subject, file, named := strings.Cut(arg, "=")
		switch {
		case arg == "-":
			subject, file = "", arg
		case !named || IsFile(arg):
			subject, file = strings.TrimSuffix(filepath.Base(arg), filepath.Ext(arg)), arg
		}
		targets = append(targets, schemaVerdict{Subject: subject, File: file})
	}
	return targets
}

func (r *schemaRun) printVerdicts(verdicts []schemaVerdict) (err error) {
	var text strings.Builder
	failed := 0
	for _, v := range verdicts {
		word, subject := "ok  ", ""
		if !v.OK {
			word, failed = "FAIL", failed+1
		}
		if v.Subject != "" {
			subject = " as " + v.Subject
		}
		fmt.Fprintf(&text, "%s  %s%s: %s\n", word, v.File, subject, v.Result)
		for _, message := range v.Messages {
			fmt.Fprintf(&text, "      %s\n", message)
		}
	}
	if r.output.JSON() {
		err = display.PrintJSON(r.env.Stdout, verdicts)
	} else {
		_, err = io.WriteString(r.env.Stdout, display.SafeLines(text.String()))
	}
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d of %s failed the check", failed, prose.Count(len(verdicts), "schema"))
	}
	return err
}

func (f *schemaCheckFlags) online(ctx context.Context, r *schemaRun) (schemaCheck, error) {
	references, err := f.files.resolveReferences(ctx, r.client)
	return func(subject string, file File) (result string, messages []string, err error) {
		request := file.request(references)
		switch _, err = lookUpSchema(ctx, r.client, subject, request); {
		case err == nil:
			return resultRegistered, nil, nil
		case hasRegistryCode(err, codeNoSubject): // a registry does not parse a schema for it
			if _, err = file.parse(ctx, r.client, subject, references); err == nil {
				return resultNewSubject, nil, nil
			} else if _, unreachable := errors.AsType[remote.TransportError](err); !unreachable {
				return resultInvalid, []string{err.Error()}, nil
			}
		case hasRegistryCode(err, codeNoSchema):
			if messages, err = incompatibilities(ctx, r.client, subject, request); err == nil {
				return verdictOf(messages), messages, nil
			}
		}
		if remote.HasRegistryStatus(err, http.StatusUnprocessableEntity) {
			return resultInvalid, []string{err.Error()}, nil
		}
		return "", nil, err
	}, err
}

func verdictOf(incompatibilities []string) string {
	if len(incompatibilities) > 0 {
		return resultIncompatible
	}
	return resultCompatible
}

// incompatibilities returns why a schema cannot be the next version of a subject, or nothing if it can.
func incompatibilities(ctx context.Context, client *sr.Client, subject string, s sr.Schema) (reasons []string, err error) {
	result, err := client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, allVersions, s)
	if err != nil || result.Is {
		return nil, err
	}
	// The messages look like JSON, and are not. One in another form is passed on as it is.
	finding := regexp.MustCompile(`(?s)^\{errorType:['"](\w+)['"], description:['"](.*?)['"]+(?:, additionalInfo:.*)?\}$`)
	setting := regexp.MustCompile(`(?s)^\{(oldSchemaVersion|oldSchema|(?:validateFields.*)?compatibility): '?(.*?)'?\}$`)
	for _, message := range result.Messages {
		if m := finding.FindStringSubmatch(message); m != nil {
			reasons = append(reasons, findingText(m[2], m[1]))
		} else if m = setting.FindStringSubmatch(message); m == nil {
			reasons = append(reasons, message)
		} else if m[1] == "oldSchemaVersion" {
			reasons = append(reasons, "the old schema is version "+m[2])
		} else if m[1] != "oldSchema" {
			reasons = append(reasons, "the compatibility level is "+strings.ToLower(m[2]))
		}
	}
	if len(reasons) == 0 {
		reasons = []string{"the registry gives no reason"}
	}
	return reasons, nil
}

func findingText(description, kind string) string { return description + " (" + kind + ")" }

// A parsedFile is an earlier version in a check without a registry.
type parsedFile struct {
	File
	parsed schema.Schema
}

func (f *schemaCheckFlags) offline(ctx context.Context, r *schemaRun) (schemaCheck, error) {
	level, err := parseLevel("--level", cmp.Or(f.level, "backward"))
	if err != nil {
		return nil, err
	}
	imports, err := f.readImports(ctx, r.env)
	if err != nil {
		return nil, err
	}
	var earlier []parsedFile
	for _, path := range f.against {
		file, err := ReadFile(ctx, r.env, path, f.files.format)
		if err != nil {
			return nil, err
		}
		parsed, err := formats.Parse(schema.Source{Format: file.format, Text: file.text, Imports: imports})
		if err != nil {
			return nil, fmt.Errorf("--against %s: %w", path, err)
		}
		earlier = append(earlier, parsedFile{file, parsed})
	}
	if !strings.HasSuffix(levelName(level), "transitive") {
		earlier = earlier[len(earlier)-1:]
	}
	return func(_ string, file File) (result string, messages []string, err error) {
		parsed, err := formats.Parse(schema.Source{Format: file.format, Text: file.text, Imports: imports})
		if err != nil {
			return resultInvalid, []string{err.Error()}, nil
		}
		for _, old := range earlier {
			if found := compareFiles(parsedFile{file, parsed}, old, levelName(level)); len(found) > 0 {
				messages = append(append(messages, found...), "the old schema is "+old.name)
			}
		}
		return verdictOf(messages), messages, nil
	}, nil
}

func (f *schemaCheckFlags) readImports(ctx context.Context, env *command.Env) (imports []schema.Import, err error) {
	for _, arg := range f.imports {
		name, path, ok := strings.Cut(arg, "=")
		if !ok || name == "" {
			return nil, command.Usagef("--import %s: write it as NAME=FILE, where NAME is the Avro type, the Protobuf import or the $ref", arg)
		}
		_, text, err := env.ReadText(ctx, path)
		if err != nil {
			return nil, err
		}
		imports = append(imports, schema.Import{Name: name, Text: text})
	}
	return imports, nil
}

func compareFiles(next, old parsedFile, level string) (messages []string) {
	describe := func(all []schema.Incompatibility, reader, writer string) {
		roles := strings.NewReplacer(schema.Reader, reader, schema.Writer, writer)
		for _, in := range all {
			messages = append(messages, findingText(roles.Replace(in.Message), in.Kind))
		}
	}
	if level != "none" && next.format != old.format {
		return []string{fmt.Sprintf("the new schema is %s and the old one is %s", next.format, old.format)}
	}
	if strings.HasPrefix(level, "backward") || strings.HasPrefix(level, "full") {
		describe(formats.Incompatibilities(next.parsed, old.parsed, ""), "new", "old")
	}
	if strings.HasPrefix(level, "forward") || strings.HasPrefix(level, "full") {
		describe(formats.Incompatibilities(old.parsed, next.parsed, ""), "old", "new")
	}
	return messages
}
