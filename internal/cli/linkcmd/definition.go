package linkcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const definitionHelp = `A pattern is a regular expression for the whole name. A topic whose name begins with _ is selected only by a pattern
that does too.

--source-config is a Kafka client's properties file. Its security settings, and the content of the files that they name,
are stored in the cluster and never shown back. A registry's file may have basic.auth.user.info, bearer.auth.token and a
trust store. $` + sourceLoginEnv + ` and $` + targetLoginEnv + ` take USER:PASSWORD instead.`

// A definition holds the flags that say what a link copies.
type definition struct {
	env *command.Env
	// flags has only these flags, which the command shares.
	flags *pflag.FlagSet
	// given has the values of those that map directly to a field.
	given        linkapi.Spec
	source       string
	sourceConfig string
	topicConfigs []string
	throttle     string
	registries   [2]registryFlags
}

// A filterFlags names the flags of one filter: --NAME, --exclude-NAME and --no-NAME.
type filterFlags struct {
	name     string
	what     string
	of       func(*linkapi.Spec) *linkapi.Filter
	optional bool // it has --no-NAME
}

var filters = []filterFlags{
	{name: "topics", what: "the source's topics", of: func(s *linkapi.Spec) *linkapi.Filter { return &s.Topics }},
	{name: "configs", what: "the topic configs", of: func(s *linkapi.Spec) *linkapi.Filter { return &s.Configs }, optional: true},
	{name: "groups", what: "the offsets of the groups", of: func(s *linkapi.Spec) *linkapi.Filter { return &s.Groups }, optional: true},
	{name: "acls", what: "the ACLs of the principals", of: func(s *linkapi.Spec) *linkapi.Filter { return &s.ACLs }, optional: true},
	{name: "subjects", what: "the schemas of the subjects", of: func(s *linkapi.Spec) *linkapi.Filter { return &s.Subjects }},
}

// defaultSpec returns the definition of a new link before any flag.
func defaultSpec() linkapi.Spec {
	all := linkapi.All()
	return linkapi.Spec{Configs: all, Groups: all, ACLs: all, Subjects: all, Connections: linkapi.DefaultConnections}
}

// add adds the flags to cmd, except those that are named.
func (d *definition) add(cmd *cobra.Command, except ...string) {
	all := pflag.NewFlagSet("", pflag.ContinueOnError)
	all.StringVar(&d.source, "source", "", "the source's bootstrap brokers, HOST:PORT separated by commas, as this cluster's brokers reach them")
	all.StringVar(&d.sourceConfig, "source-config", "", "Kafka client.properties `file` with the security settings for the source and, optionally, its brokers")
	all.StringVar(&d.given.Prefix, "prefix", "", "put this before the names of the topics here")
	all.IntVar(&d.given.Replicas, "replicas", 0, "replication factor of new topics (default: the source's, at most the number of brokers)")
	all.StringArrayVar(&d.topicConfigs, "topic-config", nil, "`NAME=VALUE` of a topic config that differs from the source's; repeatable, and NAME= takes it back")
	all.BoolVar(&d.given.OwnRetention, "own-retention", false, "delete records by each topic's retention here, instead of when the source does")
	all.StringVar(&d.throttle, "throttle", "", "the most that the link fetches per second, such as 50MB, or off")
	all.IntVar(&d.given.Connections, "connections", linkapi.DefaultConnections, "connections from each broker to each broker of the source")
	for _, f := range filters {
		filter := f.of(&d.given)
		usage := "copy " + f.what + " that match these patterns, separated by commas"
		if f.name != "topics" {
			usage += " (default: all)"
		}
		all.Var(&patternsFlag{patterns: &filter.Include}, f.name, usage)
		all.Var(&patternsFlag{patterns: &filter.Exclude, mayBeEmpty: true}, "exclude-"+f.name, "leave out "+f.what+" that match these patterns")
		if f.optional {
			all.Bool("no-"+f.name, false, "leave out "+strings.Replace(f.what, " of the ", " of all ", 1))
		}
	}
	d.registries = [2]registryFlags{{name: "source-registry", loginEnv: sourceLoginEnv}, {name: "target-registry", loginEnv: targetLoginEnv}}
	d.registries[0].add(all, "the source's")
	d.registries[1].add(all, "this cluster's")

	d.flags = pflag.NewFlagSet("", pflag.ContinueOnError)
	all.VisitAll(func(f *pflag.Flag) {
		if slices.Contains(except, f.Name) {
			return
		}
		d.flags.AddFlag(f)
		cmd.Flags().AddFlag(f)
		if !strings.Contains(f.Usage, "`file`") {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.NoFileCompletions)
		}
	})
}

// isGiven reports whether the command line has any of the flags.
func (d *definition) isGiven() (given bool) {
	d.flags.VisitAll(func(f *pflag.Flag) { given = given || f.Changed })
	return given
}

// apply sets the Spec of request to spec as the given flags change it, and its Credentials to those that they name.
func (d *definition) apply(request *linkapi.Command, spec linkapi.Spec) (err error) {
	var credentials linkapi.Credentials
	if credentials.Source, err = d.applySource(&spec); err != nil {
		return err
	}
	if credentials.SourceRegistry, err = d.registries[0].apply(d, &spec.SourceRegistry); err != nil {
		return err
	}
	if credentials.TargetRegistry, err = d.registries[1].apply(d, &spec.TargetRegistry); err != nil {
		return err
	}
	if err := cmp.Or(d.applyFilters(&spec), d.applyTopicConfigs(&spec), d.applyThrottle(&spec)); err != nil {
		return err
	}
	if d.flags.Changed("prefix") {
		spec.Prefix = d.given.Prefix
	}
	if d.flags.Changed("replicas") {
		spec.Replicas = d.given.Replicas
	}
	if d.flags.Changed("own-retention") {
		spec.OwnRetention = d.given.OwnRetention
	}
	if d.flags.Changed("connections") {
		spec.Connections = d.given.Connections
	}
	request.Spec = &spec
	request.Credentials = &credentials
	return d.check(spec, request.Op)
}

func (d *definition) check(spec linkapi.Spec, op linkapi.Op) error {
	if op == linkapi.OpReverse && len(spec.Topics.Include) == 0 {
		spec.Topics = linkapi.All() // the broker chooses them
	}
	switch {
	case len(spec.Source) == 0:
		return command.Usagef("name the source's brokers with --source, or as bootstrap.servers in the file of --source-config")
	case len(spec.Topics.Include) == 0:
		return command.Usagef("select the source's topics with --topics; '.*' selects all")
	case spec.SourceRegistry == "" && (d.flags.Changed("subjects") || d.flags.Changed("exclude-subjects")):
		return command.Usagef("schemas follow only with --source-registry and --target-registry")
	}
	if err := spec.Check(); err != nil {
		return command.Usagef("%v", err)
	}
	return nil
}

func (d *definition) applyFilters(spec *linkapi.Spec) error {
	for _, f := range filters {
		filter, given := f.of(spec), f.of(&d.given)
		includes, excludes := d.flags.Changed(f.name), d.flags.Changed("exclude-"+f.name)
		if includes {
			filter.Include = given.Include
		}
		if excludes {
			filter.Exclude = given.Exclude
		}
		none, _ := d.flags.GetBool("no-" + f.name) // false if there is no such flag
		switch {
		case none && (includes || excludes):
			return command.Usagef("--no-%[1]s cannot be combined with --%[1]s or --exclude-%[1]s", f.name)
		case none:
			*filter = linkapi.Filter{}
		case excludes && len(filter.Include) == 0 && f.optional:
			return command.Advisedf("the link has --no-%[1]s, so --exclude-%[1]s would have no effect; add --%[1]s '.*'", f.name)
		}
		for _, pattern := range slices.Concat(given.Include, given.Exclude) {
			if shellPattern.MatchString(pattern) {
				d.env.Warn(fmt.Sprintf("in the regular expression %s, * only repeats the character before it; write .* for any characters", pattern))
			}
		}
	}
	return nil
}

func (d *definition) applyTopicConfigs(spec *linkapi.Spec) error {
	configs := make(map[string]string)
	maps.Copy(configs, spec.TopicConfigs)
	for _, text := range d.topicConfigs {
		name, value, ok := strings.Cut(text, "=")
		switch {
		case !ok || name == "":
			return command.Usagef("--topic-config %s is not NAME=VALUE", text)
		case value == "" && configs[name] == "":
			return command.Advisedf("--topic-config %s has no value, and the link has none to take back", text)
		case value == "":
			delete(configs, name)
			continue
		}
		var err error
		if configs[name], err = settings.ConvertUnit(name, value); err != nil {
			return command.Usagef("--topic-config: %v", err)
		}
	}
	spec.TopicConfigs = configs
	return nil
}

func (d *definition) applyThrottle(spec *linkapi.Spec) error {
	if !d.flags.Changed("throttle") {
		return nil
	}
	var rate command.ByteRate
	if d.throttle != "off" && d.throttle != "0" {
		if err := rate.Set(d.throttle); err != nil {
			return command.Usagef("--throttle: %v", err)
		}
	}
	spec.BytesPerSecond = int64(rate)
	return nil
}

// storedSpec returns the definition that the link has now.
func (v *invocation) storedSpec(ctx context.Context) (linkapi.Spec, error) {
	outcome, err := v.send(ctx, linkapi.Command{Op: linkapi.OpStatus, Name: v.request.Name}, "reading the link")
	if err != nil {
		return linkapi.Spec{}, err
	}
	return outcome.Links[0].Spec, nil
}
