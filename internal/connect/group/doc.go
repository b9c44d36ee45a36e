// Package group makes a Connect worker a member of its cluster's group. The worker that leads the
// group decides which worker runs which task.
//
// Rebalancing is incremental. A member keeps its tasks running while it rejoins, and claims them. A
// task that is to move is first left out of its owner's assignment, and given to another member only
// in a later generation, once the owner has stopped it and no longer claims it.
//
// The group uses the classic protocol with the type "connect", as Kafka Connect does, but a protocol
// name of its own, so that a Java worker is rejected instead of misunderstood. Package member
// sends the requests.
//
// A Member runs on the goroutine that calls Run, and never waits for a task.
package group
