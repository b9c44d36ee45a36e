// Package tier keeps the remote logs of the partitions that this broker leads (ADR 0065). It attaches
// a partition, uploads its records, applies retention and compaction, and deletes the objects that are
// no longer needed. After a restore (ADR 0066) it copies the segments that a partition borrows, or
// detaches it once its replicas have downloaded them.
//
// A [Service] has one task for each such partition and leader epoch. A task works in steps of bounded
// size, each of which runs its jobs once. It keeps no state that its successor needs: everything is in
// the metadata or in the bucket, and the controller rejects the commits of a task that is outdated.
//
// Reading is the job of package remoteread, restarting a replica from the bucket that of
// replica.Restorer, and deleting local segments that of the log. Before it does, the log has the
// [Checker] look for their objects.
//
// Goroutines: one scheduler, and one for each step that is running, up to Settings.Copiers. A step
// starts a few more for its uploads. Locks: Service.mu is a leaf, and is never held during a request.
//
// Java: RemoteLogManager and its RLMCopyTask and RLMExpirationTask.
package tier
