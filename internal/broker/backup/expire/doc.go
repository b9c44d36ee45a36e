// Package expire looks after the restore points that have been taken (ADR 0066). It lets old ones
// expire, deletes the objects that only they have reached, erases purged topics, and notices objects
// that have gone missing.
//
// Every broker with a bucket has a [Service], which also tells package tier what to keep. Each checks
// the partitions that it leads. The rest is done by the active broker with the lowest id. Two that do it at
// once only repeat requests: the metadata decides what has expired, and all other state is a schedule.
//
// Goroutines: one. Locks: Service.mu and oldestPoint.mu are leaves, and are not held during a request.
package expire
