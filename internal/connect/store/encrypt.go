package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/topiclog"
)

const (
	// encryptConfig keeps a topic's records out of a backup unless they are encrypted. Only Moldau has it.
	encryptConfig  = "backup.encrypt"
	encryptTimeout = 5 * time.Second
)

// markSecret sets encryptConfig on a topic, unless the operator has set it.
func markSecret(ctx context.Context, t topiclog.Topic) error {
	ctx, cancel := context.WithTimeout(ctx, encryptTimeout)
	defer cancel()
	client, err := kgo.NewClient(t.Client...)
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	described, err := admin.DescribeTopicConfigs(ctx, t.Name)
	if err != nil || len(described) != 1 {
		return err
	}
	unset := func(c kadm.Config) bool {
		return c.Key == encryptConfig && c.Source != kmsg.ConfigSourceDynamicTopicConfig
	}
	if !slices.ContainsFunc(described[0].Configs, unset) {
		return described[0].Err
	}
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: encryptConfig, Value: new("true")}}, t.Name)
	for _, a := range altered {
		err = errors.Join(err, a.Err)
	}
	return err
}
