package worker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/verify"
)

// routers choose a topic by nothing but the topic. rowKeepers leave the topic, the key and the
// row's fields as they are.
var (
	routers    = []string{"RegexRouter", "ByLogicalTableRouter", "ToLogicalTopicRouter"}
	rowKeepers = []string{"InsertHeader", "DropHeaders", "InsertField$Value", "SetSchemaMetadata$Key", "SetSchemaMetadata$Value"}
)

func (p *verifiedPipeline) Route(ctx context.Context, topic string) (route verify.Route, err error) {
	if route.Topic, err = routeThrough(ctx, p.source, topic); err != nil {
		return route, err
	}
	if !p.sink.Reads(route.Topic) {
		return route, fmt.Errorf("connector %s does not read its topic, %s", p.sink.Name, route.Topic)
	}
	route.AtSink, err = routeThrough(ctx, p.sink, route.Topic)
	return route, err
}

// routeThrough returns a topic's name after a connector's transforms, if they pass its rows on unchanged.
func routeThrough(ctx context.Context, c *plugins.Connector, topic string) (string, error) {
	record := &connect.Record{Topic: topic}
	for _, step := range c.Steps {
		if err := routeStep(ctx, step, record); err != nil {
			return "", fmt.Errorf("transform %q of connector %s: %w", step.Alias, c.Name, err)
		}
	}
	return record.Topic, nil
}

func routeStep(ctx context.Context, step plugins.Step, record *connect.Record) error {
	class, predicate := shortClass(step.Transform), shortClass(step.Predicate)
	if predicate == "TopicNameMatches" {
		if applies, err := selects(ctx, step, record); !applies || err != nil {
			return err
		}
		predicate = ""
	}
	switch {
	case slices.Contains(routers, class) && predicate == "":
		router, err := step.Transform.Plugin.NewTransform(step.Transform.Config)
		if err != nil {
			return err
		}
		defer closePlugin(router)
		_, err = router.Apply(ctx, record)
		return err
	case slices.Contains(rowKeepers, class),
		class == "Filter" && predicate == "RecordIsTombstone" && !step.Negate,
		class == "ExtractNewRecordState" && unwrapKeepsRows(step.Transform.Config):
		return nil
	}
	return fmt.Errorf("%s can change, drop or divert rows, so the copy need not equal the source", class)
}

func unwrapKeepsRows(cfg connect.Config) bool {
	keepsDeleted := strings.HasPrefix(cfg["delete.tombstone.handling.mode"], "rewrite") || cfg["delete.handling.mode"] == "rewrite"
	return cfg["route.by.field"] == "" && !keepsDeleted
}

func selects(ctx context.Context, step plugins.Step, record *connect.Record) (bool, error) {
	predicate, err := step.Predicate.Plugin.NewPredicate(step.Predicate.Config)
	if err != nil {
		return false, err
	}
	defer closePlugin(predicate)
	matches, err := predicate.Test(ctx, record)
	return matches != step.Negate, err
}

// shortClass returns the end of the class of one of Kafka's or Debezium's plugins, the whole class of
// another, or "" for none.
func shortClass(i plugins.Instance) string {
	if i.Plugin == nil {
		return ""
	}
	class := i.Plugin.Class
	if strings.HasPrefix(class, "org.apache.kafka.") || strings.HasPrefix(class, "io.debezium.") {
		return class[strings.LastIndexByte(class, '.')+1:]
	}
	return class
}
