// Package runtime runs a topology against brokers.
//
// Its parts have nested lifetimes, and an error ends the innermost one that can recover from it:
//
//   - An [Instance] owns the state directory, from Run to its return. It stops on an error that no
//     retry cures.
//   - A session has one layout of the topics, the global tables and the membership in the group.
//     It starts again when a topic changes, the state on disk is damaged or the coordinator hangs.
//   - A processor has a producer and the tasks. It starts again when a write or a commit fails or
//     the membership is lost. That is the only way to roll back: uncommitted state is in the
//     tasks' caches alone, and the next processor reads offsets and changelogs from the brokers.
//
// The processor's goroutine starts, commits and closes tasks. In between, a pool of workers gives
// turns to the tasks that have input, while fetching, producing and restoring go on beside them.
// Users' functions never run on the processor's goroutine, so one that is stuck cannot keep Run
// from returning.
//
// The tests are in package integration.
package runtime
