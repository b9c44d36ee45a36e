package metrics

import "github.com/prometheus/client_golang/prometheus"

// metric is one family of series.
type metric struct {
	name, help string
	labels     []string
	kind       string // counter, gauge or histogram
	kafka      string // the JMX name of Apache Kafka's counterpart, if there is one
	largest    bool   // its overflow series has the largest value instead of the sum
	desc       *prometheus.Desc
}

// section is a group of metrics in the documentation.
type section struct {
	title, intro string
	metrics      []*metric
}

func (s *section) add(kind, name, help string, labels []string) *metric {
	m := &metric{name: "moldau_" + name, help: help, labels: labels, kind: kind}
	m.desc = prometheus.NewDesc(m.name, help, labels, nil)
	s.metrics = append(s.metrics, m)
	return m
}

func (s *section) counter(name, help string, labels ...string) *metric {
	return s.add("counter", name, help, labels)
}

func (s *section) gauge(name, help string, labels ...string) *metric {
	return s.add("gauge", name, help, labels)
}

func (s *section) histogram(name, help string, labels ...string) *metric {
	return s.add("histogram", name, help, labels)
}

func (m *metric) inKafka(name string) *metric {
	m.kafka = name
	return m
}

func (m *metric) keepLargest() *metric {
	m.largest = true
	return m
}

var (
	ofNode = &section{title: "Node", intro: "From every node."}

	nodeInfo  = ofNode.gauge("node_info", "Always 1.", "node_id", "roles", "rack")
	nodeReady = ofNode.gauge("node_ready", "1 if /readyz responds with 200, else 0.").inKafka("KafkaServer BrokerState")
	nodeTime  = ofNode.gauge("time_seconds", "The node's clock, in seconds since the Unix epoch.")

	certificateExpiry = ofNode.gauge("tls_certificate_expiry_timestamp_seconds", "When the loaded certificates expire, in seconds since the Unix epoch: "+
		"for the store `keystore` the first of the node's chain, for `truststore` the last trusted one.", "listener", "store")
	certificateReloadFailing = ofNode.gauge("tls_reload_failing", "1 if the listener's certificate files cannot be loaded, so that it uses the previous ones, else 0.", "listener")

	recoveryProgress = ofNode.gauge("recovery_progress_ratio", "The part of the partition logs that has been opened since the start, from 0 to 1.").
				inKafka("LogManager remainingLogsToRecover")
	loggedErrors = ofNode.counter("logged_errors_total", "Lines of level ERROR in the node's log.").
			inKafka("KafkaController MetadataErrorCount")
	collectorUp = ofNode.gauge("collector_up", "0 if this scrape lacks the metrics of a collector that took too long, else 1.", "collector")
)

var (
	ofCluster = &section{title: "Cluster", intro: "From the active controller only, so each series exists once in a cluster."}

	clusterBrokers = ofCluster.gauge("cluster_brokers", "Registered brokers that are active, fenced or shutting_down.", "state").
			inKafka("KafkaController ActiveBrokerCount, FencedBrokerCount")
	clusterTopics     = ofCluster.gauge("cluster_topics", "Topics.").inKafka("KafkaController GlobalTopicCount")
	clusterPartitions = ofCluster.gauge("cluster_partitions", "Partitions.").inKafka("KafkaController GlobalPartitionCount")
	offlinePartitions = ofCluster.gauge("cluster_offline_partitions", "Partitions without a leader.").
				inKafka("KafkaController OfflinePartitionsCount")
	movingPartitions = ofCluster.gauge("cluster_moving_partitions", "Partitions with a reassignment that is running or queued.").
				inKafka("ReplicaManager ReassigningPartitions")
	maintenanceNodes   = ofCluster.gauge("cluster_maintenance_nodes", "Nodes in maintenance mode.")
	maintenanceLeaders = ofCluster.gauge("cluster_maintenance_leaders", "Partitions that are led by a broker in maintenance mode, because no other is in sync.")
)

var (
	ofController = &section{title: "Controller", intro: "From every controller. Only the active one counts, so sum over the nodes."}

	controllerActive = ofController.gauge("controller_active", "1 on the active controller, else 0.").
				inKafka("KafkaController ActiveControllerCount")
	isrShrinks = ofController.counter("controller_isr_shrinks_total", "Changes of a partition in which a replica left the ISR.").
			inKafka("ReplicaManager IsrShrinksPerSec")
	isrExpands = ofController.counter("controller_isr_expands_total", "Changes of a partition in which a replica joined the ISR.").
			inKafka("ReplicaManager IsrExpandsPerSec")
	elections        = ofController.counter("controller_leader_elections_total", "Times that a partition got another leader.")
	uncleanElections = ofController.counter("controller_unclean_leader_elections_total", "Elections of a replica that may lack committed records.").
				inKafka("ControllerStats UncleanLeaderElectionsPerSec")
	commitDuration = ofController.histogram("quorum_commit_duration_seconds", "Time from proposing a metadata entry until it is committed and applied.").
			inKafka("raft-metrics commit-latency-avg, -max")
	electionDuration = ofController.gauge("quorum_last_election_duration_seconds", "How long this controller knew no quorum leader before the latest one; 0 if it never lost one.").
				inKafka("raft-metrics election-latency-avg, -max")
)

var (
	ofQuorum = &section{title: "Metadata log", intro: "From every node."}

	quorumLeader = ofQuorum.gauge("quorum_leader_id", "The node id of the quorum's leader, or -1 if this node knows none.").
			inKafka("raft-metrics current-leader")
	quorumEpoch         = ofQuorum.gauge("quorum_epoch", "The quorum's leader epoch.").inKafka("raft-metrics current-epoch")
	quorumHighWatermark = ofQuorum.gauge("quorum_high_watermark", "The offset below which this node knows the metadata log to be committed.").
				inKafka("raft-metrics high-watermark")
	appliedOffset = ofQuorum.gauge("metadata_applied_offset", "The offset of the last metadata entry that this node has applied.").
			inKafka("broker-metadata-metrics last-applied-record-offset, last-applied-record-lag-ms")
)

var (
	ofRequests = &section{title: "Requests", intro: "From every node. `api` is Kafka's name, such as `Produce`. `origin` is `client`, or `node` for the cluster's own requests. " +
		"A series appears with its first request. The last four are from brokers."}

	requestDuration = ofRequests.histogram("request_duration_seconds", "Time from reading a request until its response is ready, including long polls and waits for replicas.", "api", "origin").
			inKafka("RequestMetrics TotalTimeMs, RequestsPerSec")
	requestErrors = ofRequests.counter("request_errors_total", "Requests that failed in whole or in part, by the first error code of the response, or CONNECTION_CLOSED.", "api", "origin", "error").
			inKafka("RequestMetrics ErrorsPerSec; BrokerTopicMetrics FailedProduceRequestsPerSec, FailedFetchRequestsPerSec")
	requestBytes  = ofRequests.counter("request_bytes_total", "Bytes of requests.", "api", "origin").inKafka("RequestMetrics RequestBytes")
	responseBytes = ofRequests.counter("response_bytes_total", "Bytes of responses.", "api", "origin")

	authorizationDenials = ofRequests.counter("authorization_denials_total", "Operations that the ACLs denied, up to 100 for a request. Resources that a list merely omits do not count.").
				inKafka("plugins authorization-denied-rate-per-minute")

	requestMemory = ofRequests.gauge("request_memory_bytes", "Memory held by requests and responses in progress.").
			inKafka("SocketServer MemoryPoolUsed")
	connections = ofRequests.gauge("connections", "Open connections to the broker's listeners, by the software that the client names, or unknown.", "listener", "software", "version").
			inKafka("socket-server-metrics connections")
	saslLogins = ofRequests.counter("sasl_logins_total", "SASL logins that succeeded, reauthenticated or failed, and sessions that expired.", "listener", "mechanism", "outcome").
			inKafka("socket-server-metrics successful-authentication-total, failed-authentication-total")
	waitingWrites = ofRequests.gauge("waiting_writes", "Appended batches that wait for replicas or for a sync.").
			inKafka("DelayedOperationPurgatory PurgatorySize (Produce)")
	waitingReads = ofRequests.gauge("waiting_reads", "Partitions that consumers' fetches are watching for new records, once for each fetch or session.").
			inKafka("DelayedOperationPurgatory PurgatorySize (Fetch)")
)

var (
	ofReplicas = &section{title: "Replication", intro: "From every broker."}

	replicas        = ofReplicas.gauge("replicas", "Replicas assigned to this broker.").inKafka("ReplicaManager PartitionCount")
	offlineReplicas = ofReplicas.gauge("offline_replicas", "Replicas whose log is damaged or in an offline directory.").
			inKafka("ReplicaManager OfflineReplicaCount")
	ledPartitions   = ofReplicas.gauge("led_partitions", "Partitions that this broker leads.").inKafka("ReplicaManager LeaderCount")
	underReplicated = ofReplicas.gauge("under_replicated_partitions", "Led partitions with fewer in-sync replicas than their replication factor.").
			inKafka("ReplicaManager UnderReplicatedPartitions")
	underMinISR = ofReplicas.gauge("under_min_isr_partitions", "Led partitions with fewer in-sync replicas than min.insync.replicas.").
			inKafka("ReplicaManager UnderMinIsrPartitionCount")
	atMinISR = ofReplicas.gauge("at_min_isr_partitions", "Led partitions with exactly min.insync.replicas in-sync replicas.").
			inKafka("ReplicaManager AtMinIsrPartitionCount")
	followerLag = ofReplicas.gauge("follower_max_lag_records", "The most records by which a follower on this broker was behind its leader's high watermark at its last fetch.").
			inKafka("ReplicaFetcherManager MaxLag")
)

var (
	ofTopics = &section{title: "Topics", intro: "From every broker, for the topics that it has a replica of. Bytes are those of record batches as stored."}

	recordsIn = ofTopics.counter("topic_produced_records_total", "Records appended as the leader.", "topic").
			inKafka("BrokerTopicMetrics MessagesInPerSec")
	bytesIn  = ofTopics.counter("topic_produced_bytes_total", "Bytes appended as the leader.", "topic").inKafka("BrokerTopicMetrics BytesInPerSec")
	bytesOut = ofTopics.counter("topic_fetched_bytes_total", "Bytes sent to consumers.", "topic").inKafka("BrokerTopicMetrics BytesOutPerSec")

	replicationIn = ofTopics.counter("topic_replication_received_bytes_total", "Bytes appended as a follower, also during moves, or by a link.", "topic").
			inKafka("BrokerTopicMetrics ReplicationBytesInPerSec")
	replicationOut = ofTopics.counter("topic_replication_sent_bytes_total", "Bytes sent to followers, also during moves.", "topic").
			inKafka("BrokerTopicMetrics ReplicationBytesOutPerSec")
	topicSize   = ofTopics.gauge("topic_size_bytes", "Bytes in the log segments of this broker's replicas.", "topic").inKafka("Log Size")
	stableStall = ofTopics.gauge("topic_stable_offset_stall_seconds", "The longest time for which scrapes have seen an open transaction hold a led partition's last stable offset in place. A linked partition counts only while its copy is current.", "topic").
			inKafka("ReplicaManager PartitionsWithLateTransactionsCount").keepLargest()
)

var (
	ofGroups = &section{title: "Groups", intro: "From the broker that coordinates the group. Share groups are included; their lag is under [Queues](#queues)."}

	groupCount = ofGroups.gauge("groups", "Groups, by Kafka's name of their state.", "state").
			inKafka("GroupMetadataManager NumGroups; group-coordinator-metrics consumer-group-count")
	groupMembers = ofGroups.gauge("group_members", "Members of the group.", "group")
	groupEpoch   = ofGroups.gauge("group_epoch", "The group's epoch or generation, which grows with every rebalance.", "group").
			inKafka("group-coordinator-metrics group-completed-rebalance-rate, consumer-group-rebalance-rate")
	lagRecords = ofGroups.gauge("group_lag_records", "High watermark minus committed offset, without deleted records, summed over the topic's partitions.", "group", "topic")
	lagSeconds = ofGroups.gauge("group_lag_seconds", "The age of the oldest record of the topic that the group has not committed; 0 if there is none.", "group", "topic").
			keepLargest()
	missedRecords = ofGroups.gauge("group_missed_records", "Offsets that the group has missed, in gaps found in the last 3 days: deleted, beyond_end, expired or skipped.", "group", "topic", "reason")
	lagStale      = ofGroups.gauge("group_lag_stale_offsets", "Committed offsets whose lag could not be measured in this scrape.")
)

var (
	ofPartitions = &section{title: "Partitions", intro: "Only with `metrics.per.partition.enable=true`. From the partition's leader, and lag from the group's coordinator."}

	partitionStart = ofPartitions.gauge("partition_log_start_offset", "The first offset.", "topic", "partition").inKafka("Log LogStartOffset")
	partitionEnd   = ofPartitions.gauge("partition_high_watermark", "The offset below which records are committed.", "topic", "partition").
			inKafka("Log LogEndOffset")
	partitionStable = ofPartitions.gauge("partition_last_stable_offset", "The offset below which no transaction is open.", "topic", "partition").
			inKafka("Partition LastStableOffsetLag")
	partitionSize = ofPartitions.gauge("partition_size_bytes", "Bytes in the leader's log segments.", "topic", "partition").inKafka("Log Size")
	partitionISR  = ofPartitions.gauge("partition_in_sync_replicas", "The size of the ISR.", "topic", "partition").inKafka("Partition InSyncReplicasCount")

	partitionLagRecords = ofPartitions.gauge("group_partition_lag_records", "High watermark minus committed offset, without deleted records.", "group", "topic", "partition")
	partitionLagSeconds = ofPartitions.gauge("group_partition_lag_seconds", "The age of the first record that the group has not committed; 0 if there is none.", "group", "topic", "partition").
				keepLargest()
)

var (
	ofCoordinators = &section{title: "Coordinators and transactions", intro: "From every broker. `coordinator` is `group`, `transaction` or `share`."}

	coordinatorPartitions = ofCoordinators.gauge("coordinator_partitions", "Led partitions of the coordinator's topic that are active, loading or failed.", "coordinator", "state").
				inKafka("group-coordinator-metrics num-partitions")
	coordinatorLoad = ofCoordinators.gauge("coordinator_longest_load_seconds", "The longest time that loading took, among the active partitions.", "coordinator").
			inKafka("group-coordinator-metrics partition-load-time-max")
	transactionalIDs = ofCoordinators.gauge("transactional_ids", "Transactional ids that this broker coordinates.")
	openTransactions = ofCoordinators.gauge("transactions_open", "Transactions that are ongoing, or prepared and waiting for their markers.", "state")
	oldestOpen       = ofCoordinators.gauge("transaction_oldest_age_seconds", "The age of the oldest open transaction; 0 if there is none.")
	transactionEnds  = ofCoordinators.counter("transactions_completed_total", "Transactions whose markers were written; the outcome is commit or abort.", "outcome")
)

var (
	ofDisks = &section{title: "Disks", intro: "From every node. `dir` is a data directory."}

	syncDuration = ofDisks.histogram("fsync_duration_seconds", "Time of each sync of a file, a directory or a file system, the metadata log's included.", "dir").
			inKafka("LogFlushStats LogFlushRateAndTimeMs")
	dirOffline = ofDisks.gauge("log_dir_offline", "1 if the directory has failed, else 0.", "dir").
			inKafka("LogManager LogDirectoryOffline, OfflineLogDirectoryCount")
	dirFull      = ofDisks.gauge("log_dir_full", "1 if writes to the directory are rejected for lack of space, else 0.", "dir")
	dirSize      = ofDisks.gauge("log_dir_capacity_bytes", "The size of the directory's file system.", "dir")
	dirAvailable = ofDisks.gauge("log_dir_available_bytes", "The space left on the directory's file system.", "dir")
	dirGrowth    = ofDisks.gauge("log_dir_growth_bytes_per_second", "How fast the directory's file system fills, apart from moves and the ups and downs of retention.", "dir")
	dirFullIn    = ofDisks.gauge("log_dir_time_until_full_seconds", "When the directory will be full at that rate. +Inf if it will not, or if the growth is too recent to tell.", "dir")
	dirMoves     = ofDisks.gauge("log_dir_moves", "Replicas that are moving from the directory to another one of the broker.", "dir")
	dirStuck     = ofDisks.gauge("log_dir_stuck", "1 if replicas should leave the directory and cannot, else 0.", "dir")
	setAside     = ofDisks.gauge("replicas_set_aside", "Replicas that are kept but not served, because the metadata may be older than they are.")
	deletedBytes = ofDisks.gauge("deleted_topics_bytes", "What deleted topics hold on this broker's disks, so that they can be undeleted.")
	diskStalled  = ofDisks.gauge("disk_stalled", "1 if a disk has not responded for log.dir.stall.timeout.ms, else 0.")
)

var (
	ofTiering = &section{title: "Tiered storage", intro: "From every broker that has a bucket. The series of a topic cover the partitions that the broker leads. " +
		"`operation` is `put`, `create`, `get`, `get_range`, `list` or `delete`."}

	remoteSize    = ofTiering.gauge("remote_log_size_bytes", "Bytes of records in the bucket.", "topic").inKafka("BrokerTopicMetrics RemoteLogSizeBytes")
	remoteObjects = ofTiering.gauge("remote_log_objects", "Objects that hold those records.", "topic").inKafka("BrokerTopicMetrics RemoteLogMetadataCount")

	remoteLagBytes = ofTiering.gauge("remote_copy_lag_bytes", "Bytes in closed segments that are not uploaded, unless uploads are paused.", "topic").
			inKafka("BrokerTopicMetrics RemoteCopyLagBytes")
	remoteLagSegments = ofTiering.gauge("remote_copy_lag_segments", "The number of those segments.", "topic").inKafka("BrokerTopicMetrics RemoteCopyLagSegments")
	remoteLagSeconds  = ofTiering.gauge("remote_copy_lag_seconds", "The age of the oldest first record of those segments, by its timestamp; 0 if there is none.", "topic").
				keepLargest()

	remoteBackfilling = ofTiering.gauge("remote_backfilling_partitions", "Partitions that are uploading records from before tiering was turned on.", "topic")
	remoteHeld        = ofTiering.gauge("remote_held_partitions", "Partitions that keep uploaded segments on disk, because objects are lost or not yet checked after a claim or for a move.", "topic")
	remoteFailing     = ofTiering.gauge("remote_failing_replicas", "Replicas, followers included, whose uploads, deletions, compaction, reads or restart from the bucket fail.", "topic")

	remoteCopiedBytes   = ofTiering.counter("remote_copy_bytes_total", "Bytes of records whose upload was committed.").inKafka("BrokerTopicMetrics RemoteCopyBytesPerSec")
	remoteCopiedObjects = ofTiering.counter("remote_copy_objects_total", "Objects with records whose upload was committed.").
				inKafka("BrokerTopicMetrics RemoteCopyRequestsPerSec")
	remoteCopyErrors     = ofTiering.counter("remote_copy_errors_total", "Failed attempts to upload.").inKafka("BrokerTopicMetrics RemoteCopyErrorsPerSec")
	remoteDeletedObjects = ofTiering.counter("remote_delete_objects_total", "Objects that were deleted because they had expired, were replaced or were never committed.").
				inKafka("BrokerTopicMetrics RemoteDeleteRequestsPerSec")
	remoteDeleteErrors = ofTiering.counter("remote_delete_errors_total", "Failed attempts at retention, compaction and deletion in the bucket.").
				inKafka("BrokerTopicMetrics RemoteDeleteErrorsPerSec")
	remoteCompactions = ofTiering.counter("remote_compactions_total", "Completed passes of compaction in the bucket.")

	remoteFetchedBytes = ofTiering.counter("remote_fetch_bytes_total", "Bytes of records from the bucket that were served to readers.").
				inKafka("BrokerTopicMetrics RemoteFetchBytesPerSec")
	remoteFetchErrors = ofTiering.counter("remote_fetch_errors_total", "Reads and offset lookups in the bucket that failed.").
				inKafka("BrokerTopicMetrics RemoteFetchErrorsPerSec")
	remoteFetchesWaiting = ofTiering.gauge("remote_fetches_waiting", "Reads that wait for the bucket.").inKafka("RemoteStorageThreadPool RemoteLogReaderTaskQueueSize")
	remoteDownloads      = ofTiering.counter("remote_downloads_total", "Blocks downloaded for readers, read-ahead included.").
				inKafka("BrokerTopicMetrics RemoteFetchRequestsPerSec")
	remoteDownloadedBytes = ofTiering.counter("remote_download_bytes_total", "Bytes in those blocks.")

	remoteCacheHits     = ofTiering.counter("remote_cache_hits_total", "Reads that found their block in the cache.")
	remoteCacheMisses   = ofTiering.counter("remote_cache_misses_total", "Times that a reader had to wait for a block.")
	remoteCacheSize     = ofTiering.gauge("remote_cache_size_bytes", "Bytes in the cache, on disk and in memory.")
	remoteCacheCapacity = ofTiering.gauge("remote_cache_capacity_bytes", "The disk space that the cache may take.")

	bucketFailing  = ofTiering.gauge("bucket_failing", "1 if the bucket cannot be reached, is not this cluster's, or keeps a deleted topic's objects, else 0.")
	bucketRequests = ofTiering.counter("bucket_requests_total", "Operations on the bucket. One may take several requests, for retries and pages.", "operation")
	bucketErrors   = ofTiering.counter("bucket_errors_total", "Operations on the bucket that failed.", "operation")
	bucketBytes    = ofTiering.counter("bucket_bytes_total", "Bytes written to the bucket or read from it.", "operation")
)
