package restore

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// report describes the restore after read.
func (d *draft) report() backupapi.Restore {
	report := d.reading.report()
	report.Notes = slices.Concat(d.securityNotes(), report.Notes, d.bucketNotes(), d.clusterNotes())
	return report
}

func (d *draft) securityNotes() (notes []string) {
	if acls := d.plain.ACLs().Len(); acls > 0 && d.Config.Authorizer == nil {
		notes = append(notes, fmt.Sprintf("WARNING: the point has %s, but this config has no authorizer, so every client could do everything; "+
			"set authorizer.class.name=%s on every node.", prose.Count(acls, "ACL"), config.StandardAuthorizer))
	}
	const advice = "; bootstrap.admin.user creates the first user."
	switch {
	case d.point.KeyID == "":
		notes = append(notes, "The point has no users or secret configs, because the old cluster had no backup.key.file"+advice)
	case d.secrets == nil:
		notes = append(notes, "Users and secret configs are left out"+advice)
	}
	return notes
}

func (d *draft) bucketNotes() (notes []string) {
	if d.tenancy.plan != nil {
		notes = append(notes, "This replaces the restore that was prepared earlier, so run the command again for the other controllers.")
	}
	if !d.inPlace() {
		return append(notes, fmt.Sprintf("%s is only read. The new cluster needs this point until moldau backup status no longer lists topics "+
			"that borrow from it, and cannot keep the old cluster from letting it expire.", d.From))
	}
	notes = append(notes, fmt.Sprintf("The new cluster takes over %s, and continues its backup. The old cluster must not start again.", d.From))
	if d.DryRun && d.quietFor(d.tenancy) > 0 {
		notes = append(notes, "The old cluster has used the bucket recently. The restore would watch it first, and refuse if it is running.")
	}
	restored, deleted := d.restoredByID(), d.deletedTopics()
	strays := map[ids.TopicID]bool{}
	for key := range d.commits {
		if _, goes := deleted[key.Topic]; !goes && restored[key.Topic] == nil {
			strays[key.Topic] = true
		}
	}
	if len(strays) > 0 {
		notes = append(notes, fmt.Sprintf("The bucket has records of %s that neither this point nor the newest has backed up. "+
			"They stay there, and moldau cluster health lists them.", prose.Count(len(strays), "tiered topic")))
	}
	return notes
}

func (d *draft) clusterNotes() (notes []string) {
	brokers := d.plain.Configured(metadata.ResourceBroker)
	if d.secrets != nil {
		brokers = slices.Concat(brokers, d.secrets.Configured(metadata.ResourceBroker))
	}
	brokers = slices.DeleteFunc(slices.Clone(brokers), func(name string) bool { return name == "" || name == metadata.RollbackResource.Name })
	if slices.Sort(brokers); len(brokers) > 0 {
		notes = append(notes, fmt.Sprintf("The configs that were set for single brokers are not restored: %s.", prose.FirstNames(slices.Compact(brokers))))
	}
	if slices.ContainsFunc(d.reading.topics, func(t *topic) bool { return t.Replicas > d.brokers() }) {
		notes = append(notes, fmt.Sprintf("With %s, topics get fewer replicas than they had, and min.insync.replicas is lowered to match.", prose.Count(d.brokers(), "broker")))
	}
	return append(notes,
		fmt.Sprintf("The cluster serves once it has %s.", prose.Count(d.brokers(), "broker")),
		"Retention and compaction are paused until you confirm the configs, as moldau cluster health explains.")
}
