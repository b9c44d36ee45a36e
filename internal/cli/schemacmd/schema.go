package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/serde"
)

func (p *Program) schemas() *cobra.Command {
	cmd := group("schema", "List, register, check and compare the schemas of a registry",
		p.schemaList(), p.schemaGet(), p.schemaPut(), p.schemaCheck(), p.schemaDiff(), p.schemaRemove(), p.schemaCompat())
	cmd.Long = `List, register, check and compare the schemas of a registry.
These commands work with Moldau's registry and with any other that has Confluent's REST API. moldau dev includes one.`
	return cmd
}

// A schemaRun is what a schema command works with.
type schemaRun struct {
	p      *Program
	flags  restFlags
	output outputFlag
	client *sr.Client
}

// schemaCommand completes cmd as a client of a registry, whose arguments are subjects.
func (p *Program) schemaCommand(cmd *cobra.Command, format string, do func(context.Context, *schemaRun, []string) error) *cobra.Command {
	r := &schemaRun{p: p, flags: restFlags{p: p}}
	cmd.RunE = run(func(cmd *cobra.Command, args []string) (err error) {
		if r.client, err = r.flags.registry(); err != nil {
			return err
		}
		return plainRegistryError(do(cmd.Context(), r, args))
	})
	r.flags.addFor(cmd, registryService)
	r.output.add(cmd, format, "json")
	cmd.ValidArgsFunction = r.flags.complete(func(ctx context.Context) ([]string, error) {
		client, err := r.flags.registry()
		if err != nil {
			return nil, err
		}
		return client.Subjects(ctx)
	})
	return cmd
}

// orFiles lets the shell complete a file where no subject matches.
func orFiles(cmd *cobra.Command) *cobra.Command {
	subjects := cmd.ValidArgsFunction
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 && cmd.Name() != "diff" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		offered, _ := subjects(cmd, args, typed)
		return offered, cobra.ShellCompDirectiveDefault
	}
	return cmd
}

// storedSchema is a version of a subject, as the schema commands print it with -o json.
type storedSchema struct {
	Subject    string               `json:"subject,omitempty"`
	Version    int                  `json:"version,omitempty"`
	ID         int                  `json:"id"`
	Format     string               `json:"format"`
	References []sr.SchemaReference `json:"references"`
	Schema     string               `json:"schema,omitempty"` // only of get
	Result     string               `json:"result,omitempty"` // only of put
}

func newStoredSchema(s sr.SubjectSchema) storedSchema {
	return storedSchema{
		Subject: s.Subject, Version: s.Version, ID: s.ID, Format: strings.ToLower(s.Type.String()),
		References: append([]sr.SchemaReference{}, s.References...),
	}
}

func (p *Program) schemaList() *cobra.Command {
	cmd := p.schemaCommand(&cobra.Command{
		Use:     "ls [SUBJECT]",
		Aliases: []string{"list"},
		Short:   "List the subjects with their latest versions, or the versions of one",
		Args:    names(0, 1, "at most one subject"),
	}, "table", func(ctx context.Context, r *schemaRun, args []string) error {
		found, err := listSchemas(ctx, r.client, args)
		if err != nil {
			return err
		}
		list, tab := []storedSchema{}, newTable(p.Stdout, "SUBJECT", "VERSION", "ID", "FORMAT", "REFERENCES")
		for _, s := range found {
			var references []string
			for _, ref := range s.References {
				references = append(references, fmt.Sprintf("%s:%d", ref.Subject, ref.Version))
			}
			stored := newStoredSchema(s)
			list = append(list, stored)
			tab.row(s.Subject, s.Version, s.ID, stored.Format, cmp.Or(strings.Join(references, ","), "-"))
		}
		if r.output.json() {
			return printJSON(p.Stdout, list)
		}
		return tab.flush()
	})
	cmd.ValidArgsFunction = firstArgument(cmd.ValidArgsFunction)
	return cmd
}

// listSchemas returns the versions of the one subject, or without one the latest of each.
func listSchemas(ctx context.Context, client *sr.Client, subject []string) ([]sr.SubjectSchema, error) {
	if len(subject) == 1 {
		if err := checkSubject(subject[0]); err != nil {
			return nil, err
		}
		versions, err := client.Schemas(ctx, subject[0])
		return versions, subjectVersion{subject: subject[0]}.explain(err)
	}
	subjects, err := client.Subjects(ctx)
	if err != nil {
		return nil, err
	}
	// Some registries lack this route or cut its result short, so the rest is fetched one by one.
	bulk, _ := client.AllSchemas(sr.WithParams(ctx, sr.LatestOnly))
	latest := map[string]sr.SubjectSchema{}
	for _, s := range bulk {
		if s.Version > latest[s.Subject].Version {
			latest[s.Subject] = s
		}
	}
	var list []sr.SubjectSchema
	for _, subject := range slices.Sorted(slices.Values(subjects)) {
		s, ok := latest[subject]
		if !ok {
			if s, err = client.SchemaByVersion(ctx, subject, serde.Latest); hasRegistryCode(err, codeNoSubject) {
				continue // deleted meanwhile
			} else if err != nil {
				return nil, err
			}
		}
		list = append(list, s)
	}
	return list, nil
}

func (p *Program) schemaGet() *cobra.Command {
	var id uint32
	cmd := p.schemaCommand(&cobra.Command{
		Use:     "get SUBJECT[:VERSION]",
		Short:   "Print a schema",
		Example: "  moldau schema get orders-value\n  moldau schema get orders-value:1 > order.avsc\n  moldau schema get --id 7",
		Args:    names(0, 1, "one subject"),
	}, "text", func(ctx context.Context, r *schemaRun, args []string) error {
		found, err := getSchema(ctx, r.client, args, int(id))
		if err != nil {
			return err
		}
		if r.output.json() {
			stored := newStoredSchema(found)
			stored.Schema = found.Schema.Schema
			return printJSON(p.Stdout, stored)
		}
		_, err = io.WriteString(r.p.Stdout, prettySchema(found.Schema.Schema))
		return err
	})
	cmd.Flags().Uint32Var(&id, "id", 0, "print the schema with this id, as records name it")
	cmd.ValidArgsFunction = firstArgument(cmd.ValidArgsFunction)
	return cmd
}

func getSchema(ctx context.Context, client *sr.Client, args []string, id int) (found sr.SubjectSchema, err error) {
	if (id == 0) == (len(args) == 0) {
		return found, usagef("give either a subject or --id")
	}
	if found.ID = id; id != 0 {
		if found.Schema, err = client.SchemaByID(ctx, id); hasRegistryCode(err, codeNoSchema) {
			err = fmt.Errorf("the registry has no schema with id %d; check that it is the registry of this cluster", id)
		}
		return found, err
	}
	at, err := parseSubjectVersion(args[0])
	if err != nil {
		return found, err
	}
	return at.fetch(ctx, client)
}

func (p *Program) schemaPut() *cobra.Command {
	var files schemaFileFlags
	var normalize bool
	cmd := p.schemaCommand(&cobra.Command{
		Use:   "put SUBJECT FILE",
		Short: "Register a schema as the next version of a subject, unless it is one already",
		Example: "  moldau schema put orders-value order.avsc\n" +
			"  moldau schema put payments-value payment.proto --ref money.proto=money",
		Args: names(2, 2, "a subject and a file"),
	}, "table", func(ctx context.Context, r *schemaRun, args []string) error {
		file, err := p.readSchemaFile(ctx, args[1], files.format)
		if err != nil {
			return err
		}
		references, err := files.resolveReferences(ctx, r.client)
		if err != nil {
			return err
		}
		if normalize {
			ctx = sr.WithParams(ctx, sr.Normalize)
		}
		stored, err := registerSchema(ctx, r.client, args[0], file, references)
		if err != nil {
			return err
		} else if r.output.json() {
			return printJSON(p.Stdout, stored)
		}
		tab := newTable(p.Stdout, "SUBJECT", "VERSION", "ID", "RESULT")
		tab.row(stored.Subject, stored.Version, stored.ID, stored.Result)
		return tab.flush()
	})
	files.add(cmd)
	cmd.Flags().BoolVar(&normalize, "normalize", false, "ignore differences without meaning, such as the order of properties")
	return orFiles(cmd)
}

// registerSchema looks first, so that a schema that is there needs no right to write.
func registerSchema(ctx context.Context, client *sr.Client, subject string, file schemaFile, references []sr.SchemaReference) (storedSchema, error) {
	if err := checkSubject(subject); err != nil {
		return storedSchema{}, err
	}
	request, result := file.request(references), "unchanged"
	found, err := lookUpSchema(ctx, client, subject, request)
	if hasRegistryCode(err, codeNoSubject, codeNoSchema) {
		if _, err = client.RegisterSchema(ctx, subject, request, -1, -1); err == nil {
			found, err = lookUpSchema(ctx, client, subject, request)
		}
		result = "registered"
	}
	if hasRegistryStatus(err, http.StatusConflict) {
		if reasons, checkErr := incompatibilities(ctx, client, subject, request); checkErr == nil && len(reasons) > 0 {
			return storedSchema{}, fmt.Errorf("%s is incompatible with subject %q; change the schema, or the level with moldau schema compat:\n  %s",
				file.name, subject, strings.Join(reasons, "\n  "))
		}
	}
	if err != nil {
		return storedSchema{}, fmt.Errorf("%s: %w", file.name, err)
	}
	stored := newStoredSchema(found)
	stored.Result = result
	return stored, nil
}
