// Package queues tests share groups with franz-go against embedded clusters.
package queues
