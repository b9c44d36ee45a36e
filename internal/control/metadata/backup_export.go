package metadata

import "slices"

// Export returns two snapshots with what a restore point needs apart from the topics. Each can be read
// with ReadSnapshot. secrets has the credentials of users, and the configs for which isSecret is true.
func (img *Image) Export(isSecret func(resource ConfigResource, name string) bool) (plain, secrets []byte) {
	var open, secret []Record
	collect := func(rec Record) bool {
		switch rec := rec.(type) {
		case *ScramRecord:
			secret = append(secret, rec)
		case *ConfigRecord:
			if isSecret(rec.Resource, rec.Name) {
				secret = append(secret, rec)
			} else if rec.Resource.Type != ResourceTopic && rec.Resource.Type != resourceLink {
				open = append(open, rec)
			}
		default:
			open = append(open, rec)
		}
		return true
	}
	img.yieldCluster(collect)
	img.yieldConfigs(collect)
	img.yieldSecurity(collect)
	img.yieldDeletedRemote(collect)
	for t := range img.RetainedTopics() { // a restored cluster cannot bring them back
		if len(t.RemoteLogs) > 0 {
			collect(&DeletedRemoteTopicRecord{TopicID: t.ID, Name: t.Name})
		}
	}
	img.yieldBackup(collect)
	return appendSnapshot(nil, slices.Values(open)), appendSnapshot(nil, slices.Values(secret))
}
