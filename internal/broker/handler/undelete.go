package handler

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// attachDeleted lists the deleted topics that the client may describe, if the request asks for them.
func (h *Handlers) attachDeleted(a *access, req, resp *kmsg.Tags) {
	asked, _ := undelete.ListField.Get(req) // nil if it is not valid
	if asked == nil {
		return
	}
	img := h.Image()
	var list undelete.List
	for t := range img.RetainedTopics() {
		if a.allows(acl.Describe, acl.Topic, t.Name) {
			list.Topics = append(list.Topics, h.describeDeleted(img, t))
		}
	}
	slices.SortFunc(list.Topics, func(a, b undelete.Topic) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), b.Deleted.Compare(a.Deleted))
	})
	for _, id := range asked.Purging {
		if _, ok := img.BackupTopic(id); ok && a.allowsCluster(acl.Alter) {
			list.Purging = append(list.Purging, id)
		}
	}
	undelete.ListField.Set(resp, list)
}

func (h *Handlers) describeDeleted(img *metadata.Image, t *metadata.RetainedTopic) undelete.Topic {
	described := undelete.Topic{
		Name:        t.Name,
		ID:          t.ID,
		Partitions:  len(t.Partitions),
		Deleted:     time.UnixMilli(t.DeletedMs).UTC(),
		Until:       time.UnixMilli(t.UntilMs).UTC(),
		Lost:        append([]int32{}, img.LostPartitions(t)...),
		RetentionMs: -1,
	}
	if cfg := h.Config().Topic(t.Configs).Log; cfg.DeletePolicy {
		described.RetentionMs = cfg.RetentionMs
	}
	return described
}

func isUndelete(req *kmsg.CreateTopicsRequest) bool {
	cmd, _ := undelete.CommandField.Get(&req.UnknownTags) // the controller rejects one that is not valid
	return cmd != nil
}

func isPurge(req *kmsg.DeleteTopicsRequest) bool {
	deletion, _ := undelete.DeletionField.Get(&req.UnknownTags) // the controller rejects one that is not valid
	return deletion != nil && deletion.Purge
}

// denyUnlessOperator returns the response to a client without Alter on the cluster, or nil. An undelete and a purge
// need that right, because they reach topics that others may have owned under the same name, and the backups.
func denyUnlessOperator(a *access, req kmsg.Request) kmsg.Response {
	if err := a.checkCluster(acl.Alter); err != nil {
		return controller.Reject(req, &controller.Refusal{Code: kerr.ClusterAuthorizationFailed, Message: *message(err)})
	}
	return nil
}
