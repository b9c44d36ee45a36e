// Package throttle limits the rate at which replicas that are out of sync copy their leaders' logs
// (KIP-73). A limiter never blocks: it tells its caller how long to leave a partition out, so that
// the other partitions of the same fetch go on. Kafka counterpart: ReplicationQuotaManager.
package throttle
