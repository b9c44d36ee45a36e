package nodecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// reservedEnv returns the MOLDAU_ variables, without that prefix, that are not broker settings.
func reservedEnv() []string {
	names := []string{remote.BrokersEnv, remote.ContextEnv, remote.ConnectURLEnv, remote.RegistryURLEnv, remote.PasswordEnv, remote.TokenEnv}
	for _, flag := range remote.SecurityFlagNames() {
		names = append(names, remote.FlagEnv(flag))
	}
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, "MOLDAU_")
	}
	return names
}

// configFlags holds the flags that name the sources of a node's configuration.
type configFlags struct {
	file      string
	overrides []string
	kafkaEnv  bool
	expected  []settings.Entry // of --expected-cluster-id
}

func (f *configFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.file, "config", "c", "", "configuration file: Kafka's server.properties, or YAML (.yaml, .yml)")
	_ = cmd.MarkFlagFilename("config", "properties", "yaml", "yml")
	cmd.Flags().BoolVar(&f.kafkaEnv, "kafka-env", false, "read KAFKA_* variables and CLUSTER_ID, with the defaults of the apache/kafka container image")
	cmd.Flags().Func("expected-cluster-id", "`id` of the existing cluster that this node belongs to; it joins no other, and founds none", f.expectCluster)
	f.addOverrides(cmd)
}

// expectCluster rejects an empty id, with which a script's unset variable would turn the check off.
func (f *configFlags) expectCluster(id string) error {
	if strings.TrimSpace(id) == "" {
		return errors.New("give the cluster_id that moldau cluster health -o json prints, or leave the flag out")
	}
	f.expected = []settings.Entry{{Name: config.ExpectedClusterSetting, Value: id, Where: "--expected-cluster-id"}}
	return nil
}

func (f *configFlags) addOverrides(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.overrides, "override", nil, "setting that takes precedence over the file and the environment, NAME=VALUE; may be repeated")
}

// load builds the configuration from these sources, in increasing precedence: KAFKA_OPTS, the file,
// the environment, the entries that the command gives, and --override.
func (f *configFlags) load(env *command.Env, given []settings.Entry) (*config.Broker, error) {
	fromFile, err := f.readFile()
	if err != nil {
		return nil, err
	}
	overrides, err := settings.ReadOverrides(f.overrides)
	if err != nil {
		return nil, command.Usagef("%v", err)
	}
	var cfg *config.Broker
	if fromEnv := config.ReadEnviron(env.Environ, reservedEnv()...); f.kafkaEnv {
		cfg, err = config.NewInContainer(env.Environ, fromFile, fromEnv, given, f.expected, overrides)
	} else {
		cfg, err = config.New(config.ReadJVMOptions(env.Environ), fromFile, fromEnv, given, f.expected, overrides)
	}
	if err != nil {
		return nil, command.SettingsError(err)
	}
	return cfg, nil
}

// readFile reads the file of --config or else, with --kafka-env, the mounted file if there is one.
func (f *configFlags) readFile() ([]settings.Entry, error) {
	name, next := f.file, "check the path given with --config"
	if name == "" && f.kafkaEnv {
		name, next = config.ContainerFile, "mount a file that the container's user can read"
	}
	if name == "" {
		return nil, nil
	}
	entries, err := settings.LoadFile(name)
	if f.file == "" && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, fmt.Errorf("cannot read the configuration: %w; %s", err, next)
	} else if err != nil {
		return nil, command.SettingsError(err)
	}
	return entries, nil
}

func addJoinFlag(cmd *cobra.Command, addresses *[]string) {
	cmd.Flags().StringSliceVar(addresses, "join", nil, "controller listeners, HOST:PORT, of the existing cluster that this node belongs to")
}

// joinSettings returns the setting that --join stands for.
func joinSettings(addresses []string) []settings.Entry {
	if len(addresses) == 0 {
		return nil
	}
	return []settings.Entry{{Name: "controller.quorum.join", Value: strings.Join(addresses, ","), Where: "--join"}}
}
