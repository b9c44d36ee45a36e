// Package group makes an instance a member of its application's consumer group, and decides, when
// it leads the group, which instance runs which task.
//
// It speaks the classic protocol with static membership. Rebalancing is cooperative: a member goes
// on with its tasks while it rejoins, and claims them in its subscription. A task that is to move
// is first taken out of its owner's assignment, and given to the next one only in a later
// generation, after the owner has committed and released it. A [Term] is a stretch of membership
// without a gap, in which nobody else can have been given the tasks that the member claims.
//
// The group runs on its own goroutine and never waits for processing, so a slow commit cannot make
// an instance miss a rebalance. franz-go's group consumer is not used because it holds back
// commits while it rejoins, and ties the assignment to its own fetching.
//
// docs/develop/format/streams-state.md describes the user data of subscriptions and assignments.
package group
