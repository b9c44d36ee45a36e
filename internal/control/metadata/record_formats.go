package metadata

import "math"

type recordType uint16
type recordVersion uint16

// Numbers of the record types on disk; one is never reused.
const (
	typeCluster          recordType = 1
	typeFeatureLevel     recordType = 2
	typeRegisterBroker   recordType = 3
	typeUnregisterBroker recordType = 4
	typeTopic            recordType = 5
	typePartition        recordType = 6
	typePartitionChange  recordType = 7
	typeRemoveTopic      recordType = 8
	typeConfig           recordType = 9
	typeProducerIDs      recordType = 10
	typeBrokerChange     recordType = 11
	typeBalancer         recordType = 12
	typeACL              recordType = 13
	typeScram            recordType = 14
	typeQuota            recordType = 15
	typeTimeline         recordType = 16
	typeDisks            recordType = 17
	typeRemoteLog        recordType = 18
	typeRemoteOwner      recordType = 19
	typeDeletedRemote    recordType = 20
	typeBackup           recordType = 21
	typeBackupTopic      recordType = 22
	typeRetainTopic      recordType = 23
	typeUndeleteTopic    recordType = 24
	typeLostCopies       recordType = 25
	typeTxnOutcome       recordType = 26
	typeLink             recordType = 27
	typeLinkedTopic      recordType = 28
	typeToken            recordType = 29
	typeRemoveTokens     recordType = 30
	typeMaintenance      recordType = 31
)

// recordFormat is one version of one record type.
type recordFormat struct {
	typ     recordType
	version recordVersion
	level   int16 // the lowest level of VersionFeature at which it may be written
	new     func() Record
}

// recordFormats lists every record that this release reads or writes. There is no default: a
// record without a row is rejected by the controller and by ReadEnvelope.
//
// A new type, or a new version of a type, needs a level that no release has supported yet.
// Otherwise a cluster would write it while nodes that cannot read it are still members.
var recordFormats = []recordFormat{
	{typeCluster, 0, 1, newRecord[ClusterRecord]},
	{typeFeatureLevel, 0, 1, newRecord[FeatureLevelRecord]},
	{typeRegisterBroker, 0, 1, newRecord[RegisterBrokerRecord]},
	{typeRegisterBroker, 1, ReplicationVersion, newRecord[RegisterBrokerRecord]},
	{typeRegisterBroker, 2, DirectoriesVersion, newRecord[RegisterBrokerRecord]},
	{typeUnregisterBroker, 0, 1, newRecord[UnregisterBrokerRecord]},
	{typeTopic, 0, 1, newRecord[TopicRecord]},
	{typePartition, 0, 1, newRecord[PartitionRecord]},
	{typePartition, 1, ReplicationVersion, newRecord[PartitionRecord]},
	{typePartition, 2, GrowthVersion, newRecord[PartitionRecord]},
	{typePartitionChange, 0, 1, newRecord[PartitionChangeRecord]},
	{typePartitionChange, 1, ReplicationVersion, newRecord[PartitionChangeRecord]},
	{typePartitionChange, 2, GrowthVersion, newRecord[PartitionChangeRecord]},
	{typeRemoveTopic, 0, 1, newRecord[RemoveTopicRecord]},
	{typeConfig, 0, 1, newRecord[ConfigRecord]},
	{typeProducerIDs, 0, 1, newRecord[ProducerIdsRecord]},
	{typeBrokerChange, 0, ReplicationVersion, newRecord[BrokerChangeRecord]},
	{typeBrokerChange, 1, DirectoriesVersion, newRecord[BrokerChangeRecord]},
	{typeBalancer, 0, GrowthVersion, newRecord[BalancerRecord]},
	{typeACL, 0, SecurityVersion, newRecord[ACLRecord]},
	{typeScram, 0, SecurityVersion, newRecord[ScramRecord]},
	{typeQuota, 0, SecurityVersion, newRecord[QuotaRecord]},
	{typeTimeline, 0, SafetyVersion, newRecord[TimelineRecord]},
	{typeDisks, 0, SafetyVersion, newRecord[DisksRecord]},
	{typeRemoteLog, 0, TieringVersion, newRecord[RemoteLogRecord]},
	{typeRemoteLog, 1, TieringVersion, newRecord[RemoteLogRecord]},
	{typeRemoteOwner, 0, TieringVersion, newRecord[RemoteOwnerRecord]},
	{typeDeletedRemote, 0, TieringVersion, newRecord[DeletedRemoteTopicRecord]},
	{typeBackup, 0, TieringVersion, newRecord[BackupRecord]},
	{typeBackupTopic, 0, TieringVersion, newRecord[BackupTopicRecord]},
	{typeRetainTopic, 0, TieringVersion, newRecord[RetainTopicRecord]},
	{typeUndeleteTopic, 0, TieringVersion, newRecord[UndeleteTopicRecord]},
	{typeLostCopies, 0, TieringVersion, newRecord[LostCopiesRecord]},
	{typeTxnOutcome, 0, TieringVersion, newRecord[TxnOutcomeRecord]},
	{typeLink, 0, LinksVersion, newRecord[LinkRecord]},
	{typeLinkedTopic, 0, LinksVersion, newRecord[LinkedTopicRecord]},
	{typeToken, 0, TokensVersion, newRecord[TokenRecord]},
	{typeRemoveTokens, 0, TokensVersion, newRecord[RemoveTokensRecord]},
	{typeMaintenance, 0, MaintenanceVersion, newRecord[MaintenanceRecord]},
}

func newRecord[T any, P interface {
	*T
	Record
}]() Record {
	return P(new(T))
}

// findFormat takes the numbers as they are on disk, where they may exceed 16 bits.
func findFormat(typ, version uint64) (recordFormat, bool) {
	for _, f := range recordFormats {
		if uint64(f.typ) == typ && uint64(f.version) == version {
			return f, true
		}
	}
	return recordFormat{}, false
}

// Level returns the lowest level of VersionFeature at which rec may be written. For a record
// that is missing from recordFormats it returns a level that no cluster reaches.
func Level(rec Record) int16 {
	typ, version := rec.kind()
	if f, ok := findFormat(uint64(typ), uint64(version)); ok {
		return f.level
	}
	return math.MaxInt16
}
