package topiccmd

import "strconv"

// A promise describes the durability of an acknowledged record at one level of acks.
type promise struct {
	Acks     string `json:"acks"`
	Answered string `json:"answered_when"`
	Survives string `json:"survives"`
}

// ackDurability is the config that a Moldau broker has and Apache Kafka does not.
const ackDurability = "ack.durability"

// durability returns the effective ack.durability of a topic: auto, fsync or os. A broker without
// that config behaves as with os.
func durability(configs map[string]string) string {
	if configs["flush.messages"] == "1" {
		return "fsync"
	}
	if d := configs[ackDurability]; d != "" {
		return d
	}
	return "os"
}

// promises returns the durability guarantees of a topic with these configs and this many replicas,
// for each level of acks.
func promises(configs map[string]string, replicas int) []promise {
	all := promise{Acks: "all"}
	least, err := strconv.Atoi(configs["min.insync.replicas"])
	if err != nil {
		least = 1
	}
	least = min(least, replicas) // as brokers take it
	switch durability(configs) {
	case "fsync":
		all.Answered = "every in-sync replica has synced it to disk"
		all.Survives = "a process crash; power loss of the whole site"
	case "auto":
		all.Answered, all.Survives = autoPromise(replicas, least)
	default:
		all.Answered = "the operating system of every in-sync replica has it"
		all.Survives = "a process crash, but not power loss"
		if replicas > 1 {
			all.Survives = "a process crash; the loss of a machine while another is in sync"
		}
	}
	if least > 1 {
		all.Answered += "; rejected if fewer than " + strconv.Itoa(least) + " are in sync"
	}
	leaders := "a process crash, but not the loss of the leader's machine"
	if replicas > 1 {
		leaders = "nothing if leadership moves to a replica that has not fetched it, as after a crash"
	}
	return []promise{
		all,
		{"1", "the leader's operating system has it", leaders},
		{"0", "never", "nothing is guaranteed"},
	}
}

func autoPromise(replicas, minISR int) (answered, survives string) {
	if replicas == 1 {
		return "the only replica has synced it to disk", "a process crash; power loss"
	}
	answered = "the operating system of every in-sync replica has it; if only one is in sync, it has also synced it to disk"
	switch {
	case replicas == 2:
		return answered, "a process crash; the loss of one machine while both are in sync"
	case minISR < 2:
		return answered, "a process crash; the loss of a machine while another is in sync"
	}
	return answered, "a process crash; the loss of any one machine, disk included"
}
