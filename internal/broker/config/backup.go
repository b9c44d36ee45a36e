package config

import (
	"regexp"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	backupEnable  = "backup.enable"
	backupEncrypt = "backup.encrypt"
	backupKeyFile = "backup.key.file"
)

var backupSettings = []Setting{
	{Name: backupEnable, Type: Boolean, Default: "false", Ours: true,
		Doc: "Whether the cluster is backed up to remote.storage.url. It must be the same on every broker."},
	{Name: "backup.interval.ms", Type: Long, Unit: "ms", Default: "60000", Valid: atLeast(100), Mode: ClusterWide, Ours: true,
		Doc: "The time between two restore points, which bounds what a restore can lose."},
	{Name: backupKeyFile, Type: String, NoValue: true, Ours: true,
		Doc: "A file from moldau secret new, with which the secrets in a backup are encrypted. Without it they are left out. Keep a copy away from the cluster and the bucket."},
	{Name: "backup.retention.ms", Type: Long, Unit: "ms", Default: "604800000", Valid: atLeast(1000), Mode: ClusterWide, Ours: true,
		Doc: "How far back a restore can go. While backup.enable is set, the newest restore point is kept whatever its age."},
}

// Backup is a node's configuration of backups.
type Backup struct {
	// Enabled is never set on a controller-only node.
	Enabled bool
	// Key is nil if there is no key file. A restore needs it even if Enabled is not set.
	Key *objstore.Key

	// These are dynamic.
	Interval, Retention time.Duration
}

// resolveBackup must follow resolveRemote.
func (b *Broker) resolveBackup() error {
	v := &b.values
	b.Backup.Enabled = v.flag(backupEnable) && b.Roles.Broker
	if b.Backup.Enabled && !b.Remote.Enabled {
		return b.problem(backupEnable, "a backup needs a bucket; set %s to s3://BUCKET/PREFIX or file:///PATH", remoteURL)
	}
	path := v.str(backupKeyFile)
	if path == "" {
		return nil
	}
	var err error
	if b.Backup.Key, err = ReadBackupKey(onDisk(path)); err != nil {
		return b.problem(backupKeyFile, "%v", err)
	}
	return nil
}

// ReadBackupKey reads a key file.
func ReadBackupKey(path string) (*objstore.Key, error) {
	secret, err := readSecret(path)
	if err != nil {
		return nil, err
	}
	return objstore.NewKey([]byte(secret.Text()))
}

func (b *Broker) resolveBackupTimes() {
	b.Backup.Interval = milliseconds(b.values.number("backup.interval.ms"))
	b.Backup.Retention = milliseconds(b.values.number("backup.retention.ms"))
}

// TopicBackup is a topic's configuration of backups.
type TopicBackup struct {
	Enabled bool
	// Encrypted is set if the topic's records are secrets.
	Encrypted bool
}

// connectConfigTopic matches the usual names of a Connect cluster's config.storage.topic, which holds
// the passwords of its connectors.
var connectConfigTopic = regexp.MustCompile(`(?i)connect.*[._-]configs?([._-]|$)`)

// impliesSecrets reports whether a topic counts as secret although backup.encrypt is not set.
func (r topicValues) impliesSecrets(name string) bool {
	_, set := r.overrides[backupEncrypt]
	_, compacted := r.policy()
	return !set && compacted && connectConfigTopic.MatchString(name)
}

// TopicBackup returns what the configs of a topic say about its backup.
func (b *Broker) TopicBackup(name string, overrides map[string]string) TopicBackup {
	r := topicValues{overrides, &b.values}
	t := TopicBackup{Enabled: r.flag(backupEnable), Encrypted: r.flag(backupEncrypt)}
	if r.impliesSecrets(name) && !r.flag(topicTiered) { // a broker's default may make a tiered topic compacted
		t.Encrypted = true
	}
	if name == OffsetsTopic || name == TransactionsTopic {
		return TopicBackup{Enabled: true} // a restore needs them, with or without the key
	}
	return t
}

// IsSecret reports whether a config in the metadata is one that is never shown.
func IsSecret(resource metadata.ConfigResource, name string) bool {
	if resource.Type != metadata.ResourceBroker {
		return false
	}
	row := rowOf(resource.Type, name)
	return row == nil || row.sensitive()
}
