package oracle

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// matrixTopics are the topics of a case: one that rules name, one that they name and that does not
// exist, and one that they do not name.
var matrixTopics = []string{openTopic, absentTopic, hiddenTopic}

// bogusProducer is the id of no producer.
const bogusProducer = 1 << 40

// caseList collects the cases by API.
type caseList map[kmsg.Key][]matrixCase

// add adds a request for every version.
func (l caseList) add(name string, req kmsg.Request) { l.addIn(0, 0, name, req) }

// addIn adds a request for the versions from and to; see matrixCase.
func (l caseList) addIn(from, to int16, name string, req kmsg.Request) {
	key := kmsg.Key(req.Key())
	l[key] = append(l[key], matrixCase{name, from, to, func() kmsg.Request { return req }})
}

func (m *matrix) cases() caseList {
	l := caseList{}
	m.recordCases(l)
	m.topicCases(l)
	m.offsetCases(l)
	groupCases(l)
	m.shareCases(l)
	m.transactionCases(l)
	streamsCases(l)
	configCases(l)
	aclCases(l)
	m.tokenCases(l)
	clusterCases(l)
	return l
}

func (m *matrix) id(topic string) [16]byte { return cmp.Or(m.ids[topic], unknownTopicID) }

// forTopics returns an element for each topic.
func forTopics[T any](topics []string, element func(topic string) T) (all []T) {
	for _, topic := range topics {
		all = append(all, element(topic))
	}
	return all
}

func (m *matrix) produce(b batch, topics ...string) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: 1, TimeoutMillis: 30_000, Topics: forTopics(topics, func(t string) kmsg.ProduceRequestTopic {
		return kmsg.ProduceRequestTopic{Topic: t, TopicID: m.id(t), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.encode()}}}
	})}
}

func (m *matrix) fetch(replica, replicaSince15 int32) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.ReplicaState.ID = replica, replicaSince15
	req.Topics = forTopics(matrixTopics, func(t string) kmsg.FetchRequestTopic {
		return kmsg.FetchRequestTopic{Topic: t, TopicID: m.id(t), Partitions: []kmsg.FetchRequestTopicPartition{p}}
	})
	return req
}

func (m *matrix) recordCases(l caseList) {
	l.addIn(3, 0, "plain", m.produce(simple(1), matrixTopics...))
	inTxn := simple(1)
	inTxn.attributes, inTxn.producer = transactionalBit, bogusProducer
	transactional := m.produce(inTxn, openTopic)
	transactional.TransactionID = new(absentTxn)
	l.addIn(3, 0, "transactional", transactional)
	l.add("consumer", m.fetch(-1, -1))
	l.addIn(0, 14, "debug reader", m.fetch(-2, -1))
	l.addIn(15, 0, "debug reader", m.fetch(-1, -2))
	l.add("latest", &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: forTopics(matrixTopics, func(t string) kmsg.ListOffsetsRequestTopic {
		return kmsg.ListOffsetsRequestTopic{Topic: t, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}}
	})})
	l.add("first epoch", &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: forTopics(matrixTopics, func(t string) kmsg.OffsetForLeaderEpochRequestTopic {
		return kmsg.OffsetForLeaderEpochRequestTopic{Topic: t, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}
	})})
	l.add("nothing", &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: forTopics(matrixTopics, func(t string) kmsg.DeleteRecordsRequestTopic {
		return kmsg.DeleteRecordsRequestTopic{Topic: t, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}}
	})})
	l.add("named", &kmsg.DescribeProducersRequest{Topics: forTopics(append(matrixTopics, invalidTopic), func(t string) kmsg.DescribeProducersRequestTopic {
		return kmsg.DescribeProducersRequestTopic{Topic: t, Partitions: []int32{0}}
	})})
}

func (m *matrix) topicCases(l caseList) {
	byName := func(t string) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{Topic: &t} }
	byID := func(t string) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{TopicID: m.id(t)} }
	l.addIn(4, 0, "by name", &kmsg.MetadataRequest{Topics: forTopics(matrixTopics, byName), IncludeTopicAuthorizedOperations: true})
	l.addIn(12, 0, "by id", &kmsg.MetadataRequest{Topics: forTopics(matrixTopics, byID)})
	l.add("auto-creation", &kmsg.MetadataRequest{Topics: forTopics([]string{openTopic, invalidTopic}, byName), AllowAutoTopicCreation: true})
	l.add("all", &kmsg.MetadataRequest{IncludeClusterAuthorizedOperations: true})
	l.add("all", &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1000})
	l.add("by name", &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1000, Topics: forTopics(matrixTopics, func(t string) kmsg.DescribeTopicPartitionsRequestTopic {
		return kmsg.DescribeTopicPartitionsRequestTopic{Topic: t}
	})})
	withDuplicate := append(matrixTopics, "twice", "twice", "__cluster_metadata")
	l.add("validation", &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, ValidateOnly: true, Topics: forTopics(withDuplicate, func(t string) kmsg.CreateTopicsRequestTopic {
		return newTopic(t, 1, 1)
	})})
	l.add("validation", &kmsg.CreatePartitionsRequest{TimeoutMillis: 30_000, ValidateOnly: true, Topics: forTopics(withDuplicate, func(t string) kmsg.CreatePartitionsRequestTopic {
		return kmsg.CreatePartitionsRequestTopic{Topic: t, Count: 3}
	})})
	l[kmsg.DeleteTopics] = []matrixCase{
		{"by name", 0, 0, func() kmsg.Request {
			m.ensureTopic(doomedTopic)
			names := []string{doomedTopic, absentTopic, "twice", "twice"}
			return &kmsg.DeleteTopicsRequest{TimeoutMillis: 30_000, TopicNames: names, Topics: forTopics(names, func(t string) kmsg.DeleteTopicsRequestTopic {
				return kmsg.DeleteTopicsRequestTopic{Topic: &t}
			})}
		}},
		{"by id", 6, 0, func() kmsg.Request {
			return &kmsg.DeleteTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: m.ensureTopic(doomedTopic)}, {TopicID: unknownTopicID}}}
		}},
	}
}

// commit returns a commit of a member that does not exist.
func (m *matrix) commit(group string, topics ...string) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: group, Generation: 5, MemberID: "nobody", RetentionTimeMillis: -1, Topics: forTopics(topics, func(t string) kmsg.OffsetCommitRequestTopic {
		return kmsg.OffsetCommitRequestTopic{Topic: t, TopicID: m.id(t), Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}}
	})}
}

func (m *matrix) offsetCases(l caseList) {
	l.add("unknown member", m.commit(simpleGroup, matrixTopics...))
	offsets := func(topics ...string) *kmsg.OffsetFetchRequest {
		return &kmsg.OffsetFetchRequest{
			Group: simpleGroup,
			Topics: forTopics(topics, func(t string) kmsg.OffsetFetchRequestTopic {
				return kmsg.OffsetFetchRequestTopic{Topic: t, Partitions: []int32{0}}
			}),
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: simpleGroup, MemberEpoch: -1, Topics: forTopics(topics, func(t string) kmsg.OffsetFetchRequestGroupTopic {
				return kmsg.OffsetFetchRequestGroupTopic{Topic: t, TopicID: m.id(t), Partitions: []int32{0}}
			})}},
		}
	}
	l.add("named", offsets(matrixTopics...))
	l.addIn(2, 0, "all", offsets())
	l.add("no such offset", &kmsg.OffsetDeleteRequest{Group: simpleGroup, Topics: forTopics(matrixTopics, func(t string) kmsg.OffsetDeleteRequestTopic {
		return kmsg.OffsetDeleteRequestTopic{Topic: t, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 1}}}
	})})
}

func groupCases(l caseList) {
	l.add("group", &kmsg.FindCoordinatorRequest{CoordinatorKey: simpleGroup, CoordinatorKeys: []string{simpleGroup, "other"}})
	l.addIn(1, 0, "transaction", &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: openTxn, CoordinatorKeys: []string{openTxn, "other"}})
	l.add("unknown member", &kmsg.JoinGroupRequest{
		Group: absentGroup, MemberID: "nobody", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	})
	l.add("unknown member", &kmsg.SyncGroupRequest{Group: simpleGroup, MemberID: "nobody", ProtocolType: new("consumer"), Protocol: new("range")})
	l.add("unknown member", &kmsg.HeartbeatRequest{Group: simpleGroup, MemberID: "nobody"})
	l.add("unknown member", &kmsg.LeaveGroupRequest{Group: simpleGroup, MemberID: "nobody", Members: []kmsg.LeaveGroupRequestMember{{MemberID: "nobody"}}})
	l.add("named", &kmsg.DescribeGroupsRequest{Groups: []string{simpleGroup, "other"}, IncludeAuthorizedOperations: true})
	l.add("all", kmsg.NewPtrListGroupsRequest())
	l.add("absent", &kmsg.DeleteGroupsRequest{Groups: []string{absentGroup, "other"}})
	beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	beat.Group, beat.MemberID, beat.MemberEpoch, beat.SubscribedTopicNames = consumerGroup, "nobody", 5, []string{openTopic}
	l.add("unknown member", beat)
	l.add("named", &kmsg.ConsumerGroupDescribeRequest{Groups: []string{consumerGroup, "other"}, IncludeAuthorizedOperations: true})
}

// streamsCases send their topologies without a member id, so that nobody joins.
func streamsCases(l caseList) {
	l.add("unknown member", &streamsBeat{Group: streamsGroup, MemberID: "nobody", MemberEpoch: 5})
	l.add("a topology", joinStreams(streamsGroup, "", subtopology{SourceTopics: []string{openTopic}}))
	l.add("a hidden changelog", joinStreams(streamsGroup, "", subtopology{SourceTopics: []string{openTopic}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: hiddenTopic}}}))
	l.add("named", &kmsg.StreamsGroupDescribeRequest{Groups: []string{streamsGroup, "other"}, IncludeAuthorizedOperations: true})
	l.add("unknown member", &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: streamsGroup, MemberID: "nobody"})
}

func (m *matrix) shareCases(l caseList) {
	l.add("absent", &kmsg.ShareGroupHeartbeatRequest{GroupID: absentGroup, MemberID: "nobody", MemberEpoch: 5, SubscribedTopicNames: []string{openTopic}})
	l.add("absent", &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{absentGroup, "other"}})
	l.add("no session", &kmsg.ShareFetchRequest{GroupID: new(absentGroup), MemberID: new("nobody"), ShareSessionEpoch: 5})
	l.add("no session", &kmsg.ShareAcknowledgeRequest{GroupID: new(absentGroup), MemberID: new("nobody"), ShareSessionEpoch: 5})
	l.add("absent", &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: absentGroup}}})
	l.add("another type", resetShares(consumerGroup, openTopic))
	l.add("absent", &kmsg.DeleteShareGroupOffsetsRequest{GroupID: absentGroup, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: openTopic}}})

	l.add("with a member", &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{shareGroup}, IncludeAuthorizedOperations: true})
	l.add("all", &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: idleGroup}}})
	l.add("named", &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: idleGroup, Topics: forTopics(matrixTopics, func(t string) kmsg.DescribeShareGroupOffsetsRequestGroupTopic {
			return kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t, Partitions: []int32{0}}
		}),
	}}})
	l.add("named", resetShares(idleGroup, matrixTopics...))
	l.add("absent topic", &kmsg.DeleteShareGroupOffsetsRequest{GroupID: idleGroup, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: absentTopic}}})
	m.shareSessionCases(l)
}

// shareSessionCases name a partition that has no records, in a session that each request has to itself.
func (m *matrix) shareSessionCases(l caseList) {
	members := 0
	fetch := func() *kmsg.ShareFetchRequest {
		members++
		return &kmsg.ShareFetchRequest{
			GroupID: new(shareGroup), MemberID: new(fmt.Sprint("member-", members)), MaxBytes: 1, MaxRecords: 1, BatchSize: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.id(openTopic), Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: 1}}}},
		}
	}
	// Apache Kafka loads the partition's state at the first fetch, and leaves it out of responses until then.
	first := fetch()
	first.MaxWaitMillis = 2000
	m.ask(superUser, 1, first)
	l[kmsg.ShareFetch] = append(l[kmsg.ShareFetch], matrixCase{ownSession, 0, 0, func() kmsg.Request { return fetch() }})
	l[kmsg.ShareAcknowledge] = append(l[kmsg.ShareAcknowledge], matrixCase{ownSession, 0, 0, func() kmsg.Request {
		open := fetch()
		m.ask(superUser, 1, open)
		return &kmsg.ShareAcknowledgeRequest{GroupID: open.GroupID, MemberID: open.MemberID, ShareSessionEpoch: 1, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: m.id(openTopic), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{Partition: 1, AcknowledgementBatches: []ackBatch{ack(5, 5, accept)}}},
		}}}
	}})
}

// ownSession names the cases whose requests cannot be shared by principals.
const ownSession = "in a session"

func resetShares(group string, topics ...string) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: forTopics(topics, func(t string) kmsg.AlterShareGroupOffsetsRequestTopic {
		return kmsg.AlterShareGroupOffsetsRequestTopic{Topic: t, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}
	})}
}

func addToTxn(topics ...string) *kmsg.AddPartitionsToTxnRequest {
	return &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: absentTxn, ProducerID: bogusProducer,
		Topics: forTopics(topics, func(t string) kmsg.AddPartitionsToTxnRequestTopic {
			return kmsg.AddPartitionsToTxnRequestTopic{Topic: t, Partitions: []int32{0}}
		}),
		Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: absentTxn, ProducerID: bogusProducer,
			Topics: forTopics(topics, func(t string) kmsg.AddPartitionsToTxnRequestTransactionTopic {
				return kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: t, Partitions: []int32{0}}
			}),
		}},
	}
}

func (m *matrix) transactionCases(l caseList) {
	l.add("idempotent", &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1})
	l.add("invalid timeout", &kmsg.InitProducerIDRequest{TransactionalID: new(absentTxn), TransactionTimeoutMillis: -1, ProducerID: -1, ProducerEpoch: -1})
	l.add("unknown producer", addToTxn(openTopic, hiddenTopic))
	l.add("unknown producer", &kmsg.AddOffsetsToTxnRequest{TransactionalID: absentTxn, ProducerID: bogusProducer, Group: simpleGroup})
	l.add("unknown producer", &kmsg.EndTxnRequest{TransactionalID: absentTxn, ProducerID: bogusProducer})
	l.add("unknown producer", &kmsg.TxnOffsetCommitRequest{
		TransactionalID: absentTxn, ProducerID: bogusProducer, Group: simpleGroup, Generation: -1,
		Topics: forTopics(matrixTopics, func(t string) kmsg.TxnOffsetCommitRequestTopic {
			return kmsg.TxnOffsetCommitRequestTopic{Topic: t, TopicID: m.id(t), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}
		}),
	})
	l.add("absent topic", &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
		{ProducerID: bogusProducer, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: absentTopic, Partitions: []int32{0}}}},
	}})
	l.add("named", &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{openTxn, "other"}})
	l.add("all", kmsg.NewPtrListTransactionsRequest())
}

func configCases(l caseList) {
	for _, r := range []struct {
		kind                    kmsg.ConfigResourceType
		title, name, key, value string
	}{
		{kmsg.ConfigResourceTypeTopic, "topic", openTopic, "retention.ms", "-1"},
		{kmsg.ConfigResourceTypeTopic, "absent topic", absentTopic, "retention.ms", "-1"},
		{kmsg.ConfigResourceTypeBroker, "broker", "1", "log.retention.ms", "-1"},
		{kmsg.ConfigResourceTypeBrokerLogger, "logger", "1", "root", "ERROR"},
		{kmsg.ConfigResourceTypeGroupConfig, "group", simpleGroup, "consumer.session.timeout.ms", "50000"},
		{subscriptionKind, "subscription", "s", "interval.ms", "50000"},
	} {
		l.add(r.title, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name, ConfigNames: []string{r.key}}}})
		l.add(r.title, &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: r.kind, ResourceName: r.name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: r.key, Value: &r.value}}},
		}})
		if r.kind == kmsg.ConfigResourceTypeTopic || r.kind == kmsg.ConfigResourceTypeBroker {
			l.add(r.title, &kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{
				{ResourceType: r.kind, ResourceName: r.name, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: r.key, Value: &r.value}}},
			}})
		}
	}
	l.add("brokers", &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeBroker)}})
	l.add("a new instance", &kmsg.GetTelemetrySubscriptionsRequest{})
	l.add("no instance", &kmsg.PushTelemetryRequest{})
	l.add("all", kmsg.NewPtrDescribeClientQuotasRequest())
	l.add("validation", &kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("nobody")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}},
	}}})
}

func aclCases(l caseList) {
	for _, pattern := range []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeAny, kmsg.ACLResourcePatternTypeMatch} {
		for _, user := range []string{"allow", "prefixed"} {
			l.add(pattern.String()+" of "+user, &kmsg.DescribeACLsRequest{
				ResourceType: acl.Topic, ResourceName: new(openTopic), ResourcePatternType: pattern, Principal: new("User:" + user),
				Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			})
		}
	}
	create := kmsg.NewPtrCreateACLsRequest()
	for _, spoil := range []func(*kmsg.CreateACLsRequestCreation){
		func(*kmsg.CreateACLsRequestCreation) {},
		func(r *kmsg.CreateACLsRequestCreation) { r.Principal = "alice" },
		func(r *kmsg.CreateACLsRequestCreation) { r.ResourceName = "" },
		func(r *kmsg.CreateACLsRequestCreation) { r.ResourceType = acl.Cluster },
		func(r *kmsg.CreateACLsRequestCreation) { r.ResourceType = 99 },
		func(r *kmsg.CreateACLsRequestCreation) { r.Operation = 99 },
	} {
		rule := matrixRules()["allow"][0]
		spoil(&rule)
		create.Creations = append(create.Creations, rule)
	}
	l.add("an existing rule and invalid ones", create)
	l.add("no match and an invalid filter", &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, Principal: new("User:nobody")},
		{ResourceType: 1, ResourcePatternType: 1, Operation: 99, PermissionType: 1},
	}})
	l.add("absent", &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "nobody"}}})
	l.add("absent", &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "nobody", Mechanism: 1}}})
}

func clusterCases(l caseList) {
	l.add("all", &kmsg.ApiVersionsRequest{ClientSoftwareName: "oracle", ClientSoftwareVersion: "1", NodeID: -1})
	l.add("brokers", &kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true})
	l.add("one partition", &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: openTopic, Partitions: []int32{0}}}})
	l.add("unknown directory", &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
		{Dir: "/nowhere", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: openTopic, Partitions: []int32{0}}}},
	}})
	l.add("preferred", &kmsg.ElectLeadersRequest{TimeoutMillis: 30_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: openTopic, Partitions: []int32{0}}}})
	l.add("nothing to cancel", &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 30_000, AllowReplicationFactorChange: true, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: openTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{}}},
	}})
	l.add("one partition", &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 30_000, Topics: []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: openTopic, Partitions: []int32{0}}}})
	l.add("the metadata log", &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}})
	l.add("unknown feature", &kmsg.UpdateFeaturesRequest{TimeoutMillis: 30_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "unknown", MaxVersionLevel: 1, UpgradeType: 1}}})
	l.add("unknown broker", &kmsg.UnregisterBrokerRequest{BrokerID: 99})
	l.add("no controller", &kmsg.UnregisterControllerRequest{ControllerID: -1})
	l.add("another cluster", &kmsg.AddRaftVoterRequest{ClusterID: new("another"), TimeoutMillis: 30_000, VoterID: 99, AckWhenCommitted: true})
	l.add("another cluster", &kmsg.RemoveRaftVoterRequest{ClusterID: new("another"), VoterID: 99})
}
