package kclient

import "github.com/twmb/franz-go/pkg/kgo"

// CloseAfterLeaving closes a client with BlockRebalanceOnPoll that has left its group. Close then
// leaves again on a goroutine that it does not wait for, and polls once more. If that poll finds an
// error, it blocks the goroutine, which would keep the client in memory for good.
func CloseAfterLeaving(client *kgo.Client) {
	client.Close()
	client.AllowRebalance()
}
