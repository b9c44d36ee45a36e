// Package backup takes restore points (ADR 0066). Package expire looks after them afterwards.
//
// Every broker has a [Service], with two parts. The agent works on the partitions that the broker leads.
// The coordinator is at work only on the active broker with the lowest id, and leads all agents through
// an attempt:
//
//   - Prepare: each uploads what is large, as segments.
//   - Close: each reads its start offsets, and closes its partition.Gate.
//   - Cut: once all gates are closed, each reads its end offsets, and opens the gate.
//   - Write: after the coordinator has read the metadata, each uploads its tails.
//
// The coordinator then writes the point, and commits its number. An attempt that a change of the cluster
// has overtaken is void, and is repeated. Two coordinators at once can only void each other's attempts.
//
// The latest point is all the state that is needed. An agent also remembers what it has uploaded for
// the next one, so that a failed attempt is not in vain.
//
// Goroutines: the coordinator's, and one for each of its requests; the agent's job, with a few more for
// its uploads. Locks: agent.mu is taken before the locks of partitions and logs. Service.mu and
// pointCache.mu are leaves. None is held during a request.
package backup
