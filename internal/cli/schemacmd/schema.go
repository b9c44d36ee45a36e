package schemacmd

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

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/serde"
)

// NewCommand returns the command moldau schema.
func NewCommand(env *command.Env) *cobra.Command {
	cmd := command.Group("schema", "List, register, check and compare the schemas of a registry",
		schemaList(env), schemaGet(env), schemaPut(env), schemaCheckCommand(env), schemaDiff(env), schemaRemove(env), schemaCompat(env))
	cmd.Long = `List, register, check and compare the schemas of a registry.
These commands work with Moldau's registry and with any other that has Confluent's REST API. moldau dev includes one.`
	return cmd
}

// A schemaRun is what a schema command works with.
type schemaRun struct {
	env    *command.Env
	flags  remote.REST
	output command.OutputFlag
	client *sr.Client
}

// schemaCommand completes cmd as a client of a registry, whose arguments are subjects.
func schemaCommand(env *command.Env, cmd *cobra.Command, format string, do func(context.Context, *schemaRun, []string) error) *cobra.Command {
	r := &schemaRun{env: env, flags: remote.REST{Env: env}}
	cmd.RunE = command.Run(func(cmd *cobra.Command, args []string) (err error) {
		if r.client, err = r.flags.Registry(); err != nil {
			return err
		}
		return remote.PlainRegistryError(do(cmd.Context(), r, args))
	})
	r.flags.Add(cmd, remote.RegistryService)
	r.output.Add(cmd, format, "json")
	cmd.ValidArgsFunction = r.flags.Complete(func(ctx context.Context) ([]string, error) {
		client, err := r.flags.Registry()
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

// StoredSchema is a version of a subject, as the schema commands print it with -o json.
type StoredSchema struct {
	Subject    string               `json:"subject,omitempty"`
	Version    int                  `json:"version,omitempty"`
	ID         int                  `json:"id"`
	Format     string               `json:"format"`
	References []sr.SchemaReference `json:"references"`
	Schema     string               `json:"schema,omitempty"` // only of get
	Result     string               `json:"result,omitempty"` // only of put
}

func newStoredSchema(s sr.SubjectSchema) StoredSchema {
	return StoredSchema{
		Subject: s.Subject, Version: s.Version, ID: s.ID, Format: strings.ToLower(s.Type.String()),
		References: append([]sr.SchemaReference{}, s.References...),
	}
}

func schemaList(env *command.Env) *cobra.Command {
	cmd := schemaCommand(env, &cobra.Command{
		Use:     "ls [SUBJECT]",
		Aliases: []string{"list"},
		Short:   "List the subjects with their latest versions, or the versions of one",
		Args:    command.Args(0, 1, "at most one subject"),
	}, "table", func(ctx context.Context, r *schemaRun, args []string) error {
		found, err := listSchemas(ctx, r.client, args)
		if err != nil {
			return err
		}
		list, tab := []StoredSchema{}, display.NewTable(env.Stdout, "SUBJECT", "VERSION", "ID", "FORMAT", "REFERENCES")
		for _, s := range found {
			var references []string
			for _, ref := range s.References {
				references = append(references, fmt.Sprintf("%s:%d", ref.Subject, ref.Version))
			}
			stored := newStoredSchema(s)
			list = append(list, stored)
			tab.Row(s.Subject, s.Version, s.ID, stored.Format, cmp.Or(strings.Join(references, ","), "-"))
		}
		if r.output.JSON() {
			return display.PrintJSON(env.Stdout, list)
		}
		return tab.Flush()
	})
	cmd.ValidArgsFunction = command.FirstArgument(cmd.ValidArgsFunction)
	return cmd
}

// listSchemas returns the versions of the one subject, or without one the latest of each.
func listSchemas(ctx context.Context, client *sr.Client, subject []string) ([]sr.SubjectSchema, error) {
	if len(subject) == 1 {
		if err := checkSubject(subject[0]); err != nil {
			return nil, err
		}
		versions, err := client.Schemas(ctx, subject[0])
		return versions, SubjectVersion{Subject: subject[0]}.Explain(err)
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

func schemaGet(env *command.Env) *cobra.Command {
	var id uint32
	cmd := schemaCommand(env, &cobra.Command{
		Use:     "get SUBJECT[:VERSION]",
		Short:   "Print a schema",
		Example: "  moldau schema get orders-value\n  moldau schema get orders-value:1 > order.avsc\n  moldau schema get --id 7",
		Args:    command.Args(0, 1, "one subject"),
	}, "text", func(ctx context.Context, r *schemaRun, args []string) error {
		found, err := getSchema(ctx, r.client, args, int(id))
		if err != nil {
			return err
		}
		if r.output.JSON() {
			stored := newStoredSchema(found)
			stored.Schema = found.Schema.Schema
			return display.PrintJSON(env.Stdout, stored)
		}
		_, err = io.WriteString(r.env.Stdout, prettySchema(found.Schema.Schema))
		return err
	})
	cmd.Flags().Uint32Var(&id, "id", 0, "print the schema with this id, as records name it")
	cmd.ValidArgsFunction = command.FirstArgument(cmd.ValidArgsFunction)
	return cmd
}

func getSchema(ctx context.Context, client *sr.Client, args []string, id int) (found sr.SubjectSchema, err error) {
	if (id == 0) == (len(args) == 0) {
		return found, command.Usagef("give either a subject or --id")
	}
	if found.ID = id; id != 0 {
		if found.Schema, err = client.SchemaByID(ctx, id); hasRegistryCode(err, codeNoSchema) {
			err = fmt.Errorf("the registry has no schema with id %d; check that it is the registry of this cluster", id)
		}
		return found, err
	}
	at, err := ParseSubjectVersion(args[0])
	if err != nil {
		return found, err
	}
	return at.Fetch(ctx, client)
}

func schemaPut(env *command.Env) *cobra.Command {
	var files schemaFileFlags
	var normalize bool
	cmd := schemaCommand(env, &cobra.Command{
		Use:   "put SUBJECT FILE",
		Short: "Register a schema as the next version of a subject, unless it is one already",
		Example: "  moldau schema put orders-value order.avsc\n" +
			"  moldau schema put payments-value payment.proto --ref money.proto=money",
		Args: command.Args(2, 2, "a subject and a file"),
	}, "table", func(ctx context.Context, r *schemaRun, args []string) error {
		file, err := ReadFile(ctx, env, args[1], files.format)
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
		stored, err := Register(ctx, r.client, args[0], file, references)
		if err != nil {
			return err
		} else if r.output.JSON() {
			return display.PrintJSON(env.Stdout, stored)
		}
		tab := display.NewTable(env.Stdout, "SUBJECT", "VERSION", "ID", "RESULT")
		tab.Row(stored.Subject, stored.Version, stored.ID, stored.Result)
		return tab.Flush()
	})
	files.add(cmd)
	cmd.Flags().BoolVar(&normalize, "normalize", false, "ignore differences without meaning, such as the order of properties")
	return orFiles(cmd)
}

// Register adds a schema to a subject. It looks the schema up first, so one that is already
// registered needs no write permission.
func Register(ctx context.Context, client *sr.Client, subject string, file File, references []sr.SchemaReference) (StoredSchema, error) {
	if err := checkSubject(subject); err != nil {
		return StoredSchema{}, err
	}
	request, result := file.request(references), "unchanged"
	found, err := lookUpSchema(ctx, client, subject, request)
	if hasRegistryCode(err, codeNoSubject, codeNoSchema) {
		if _, err = client.RegisterSchema(ctx, subject, request, -1, -1); err == nil {
			found, err = lookUpSchema(ctx, client, subject, request)
		}
		result = "registered"
	}
	if remote.HasRegistryStatus(err, http.StatusConflict) {
		if reasons, checkErr := incompatibilities(ctx, client, subject, request); checkErr == nil && len(reasons) > 0 {
			return StoredSchema{}, fmt.Errorf("%s is incompatible with subject %q; change the schema, or the level with moldau schema compat:\n  %s",
				file.name, subject, strings.Join(reasons, "\n  "))
		}
	}
	if err != nil {
		return StoredSchema{}, fmt.Errorf("%s: %w", file.name, err)
	}
	stored := newStoredSchema(found)
	stored.Result = result
	return stored, nil
}
