// Package embedded runs a real Moldau broker, or a cluster, inside a Go test or program. Any Kafka
// client can connect to it.
//
//	func TestOrders(t *testing.T) {
//		b := embedded.Start(t, embedded.Topic("orders", 3))
//		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs()...))
//		...
//	}
//
// Tests call [Start]; programs call [New] and [Cluster.Close]. Nodes listen on free loopback ports,
// and clusters are independent of each other, so tests can run in parallel. A node can be stopped,
// crashed and restarted on the same address.
//
// The nodes run the same code as "moldau server", with defaults that suit tests: consumer groups
// form without an initial delay, internal topics are small, and topics have up to three replicas.
// [Config] changes any of that. [TLS], [User] and [Allow] secure the cluster,
// [SchemaRegistry] adds a schema registry, and [TieredStorage] a bucket.
package embedded
