package handler

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// IncrementalAlterConfigs: v0-v1 (KIP-339), for topics, brokers, their loggers (KIP-412) and groups
func init() {
	register(API{
		Key: kmsg.IncrementalAlterConfigs, Min: 0, Max: 1, byController: incrementalAlterConfigs,
		frameBytesMax: configsFrameBytesMax,
		Remark:        "topics, brokers, broker loggers and groups",
		Rights:        "AlterConfigs on each topic or group, and on the cluster for brokers and log levels; Write on a topic that is made a dead-letter topic, and Read on its group's topics",
	})
}

func incrementalAlterConfigs(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	req := call.req.(*kmsg.IncrementalAlterConfigsRequest)
	if !alterable(call.x, req.Key(), len(req.Resources)) {
		return nil
	}
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	var messages errorMessageBudget
	a := h.callerAccess(call)
	here := func(r *kmsg.IncrementalAlterConfigsRequestResource) *kmsg.IncrementalAlterConfigsResponseResource {
		answer := &kmsg.IncrementalAlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		err := a.checkConfigs(acl.AlterConfigs, r.ResourceType, r.ResourceName)
		res := metadata.ConfigResource{Type: int8(r.ResourceType), Name: r.ResourceName}
		for i := 0; err == nil && i < len(r.Configs); i++ {
			err = h.checkLetterConfig(ctx, call, a, res, r.Configs[i].Name, newValue(r.Configs[i]))
		}
		if err != nil {
			answer.ErrorCode, answer.ErrorMessage = code(err), messages.message(err)
			return answer
		}
		if !call.fromNode && r.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
			if err := h.alterLoggers(call.x, r, req.ValidateOnly); err != nil {
				answer.ErrorCode, answer.ErrorMessage = code(err), messages.message(err)
			}
			return answer
		}
		err = h.checkAltered(call, r.ResourceType, r.ResourceName, func(set map[string]string) {
			for _, c := range r.Configs {
				applyConfigOp(set, c)
			}
		})
		if err == nil {
			return nil
		}
		answer.ErrorCode, answer.ErrorMessage = kerr.InvalidRequest.Code, messages.message(err)
		return answer
	}
	named := func(r *kmsg.IncrementalAlterConfigsRequestResource) metadata.ConfigResource {
		return metadata.ConfigResource{Type: int8(r.ResourceType), Name: r.ResourceName}
	}
	resp.Resources = answers(req.Resources, named, here, func(r []kmsg.IncrementalAlterConfigsRequestResource) []kmsg.IncrementalAlterConfigsResponseResource {
		for i := range r {
			r[i].Configs = h.withSetters(call, r[i].ResourceType, r[i].Configs)
		}
		req.Resources = r
		return decide(ctx, h, call).(*kmsg.IncrementalAlterConfigsResponse).Resources
	})
	return resp
}

// applyConfigOp changes a layer of dynamic configs as the controller will, for checkAltered.
func applyConfigOp(set map[string]string, c kmsg.IncrementalAlterConfigsRequestResourceConfig) {
	switch {
	case c.Op == kmsg.IncrementalAlterConfigOpDelete:
		delete(set, c.Name)
	case c.Value == nil:
	case c.Op == kmsg.IncrementalAlterConfigOpSet:
		set[c.Name] = *c.Value
	case strings.HasSuffix(c.Name, ".log.dirs"): // the only lists that are judged together with other configs
		named := strings.Split(*c.Value, ",")
		dirs := slices.DeleteFunc(strings.Split(set[c.Name], ","), func(dir string) bool { return dir == "" || slices.Contains(named, strings.TrimSpace(dir)) })
		if c.Op == kmsg.IncrementalAlterConfigOpAppend {
			dirs = append(dirs, named...)
		}
		set[c.Name] = strings.Join(dirs, ",")
	}
}

// resourcesMax is how many resources one request alters: the controller decides nothing else meanwhile.
const resourcesMax = 200_000

// alterable closes the connection of x where it has more resources.
func alterable(x *server.Exchange, key int16, resources int) bool {
	if resources > resourcesMax {
		x.Close(fmt.Errorf("%s request has %d resources; the limit is %d", kmsg.NameForKey(key), resources, resourcesMax))
	}
	return resources <= resourcesMax
}

// checkAltered judges what the configuration of this broker would say together. As in Kafka the broker that a client asks does that,
// as the controller has a file of its own, and the controller the rest.
func (h *Handlers) checkAltered(call *controllerCall, resource kmsg.ConfigResourceType, name string, alter func(set map[string]string)) error {
	cfg := h.Config()
	if call.fromNode || resource != kmsg.ConfigResourceTypeBroker {
		return nil
	}
	if id, err := strconv.ParseInt(name, 10, 32); name != "" && (err != nil || ids.NodeID(id) != h.Node) {
		return nil // the controller refuses it
	}
	return cfg.CheckAltered(name == "", alter)
}

// answers returns an answer for each of all, in their order: what this broker says here, or nil there, and then what the controller decides.
// What is named more than once is not asked about here: the controller refuses every mention of it.
func answers[Resource, Answer any](all []Resource, named func(*Resource) metadata.ConfigResource, here func(*Resource) *Answer, decide func([]Resource) []Answer) []Answer {
	mentions := make(map[metadata.ConfigResource]int)
	for i := range all {
		mentions[named(&all[i])]++
	}
	rest, own := make([]Resource, 0, len(all)), make(map[int]*Answer)
	for i := range all {
		if mentions[named(&all[i])] == 1 {
			if answer := here(&all[i]); answer != nil {
				own[i] = answer
				continue
			}
		}
		rest = append(rest, all[i])
	}
	var decided []Answer
	if len(rest) > 0 || len(all) == 0 {
		decided = decide(rest)
	}
	if len(own) == 0 {
		return decided
	}
	answers := make([]Answer, 0, len(all))
	for i := range all {
		if answer, ok := own[i]; ok {
			answers = append(answers, *answer)
		} else if len(decided) > 0 {
			answers, decided = append(answers, decided[0]), decided[1:]
		}
	}
	return answers
}
