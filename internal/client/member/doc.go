// Package member implements a member's side of Kafka's classic group protocol: JoinGroup, SyncGroup,
// Heartbeat and LeaveGroup. Connect workers use it to share tasks, and the instances of the schema
// registry to elect a writer.
//
// The package treats metadata and assignments as opaque bytes. Its user runs the loop of Join and
// Heartbeat, and decides which errors are fatal. It has no goroutines and no locks.
//
// Java: AbstractCoordinator.
package member
