package cdc

import "fmt"

// ResetAdvice is the way out of a fault that only a new snapshot of all tables repairs.
const ResetAdvice = "delete the connector's offsets to take a new snapshot, with skipped.operations=none so that copies are emptied first"

// A Verdict says that a server cannot continue from an offset, and is stored with that. The evidence can
// pass while the task is restarted again and again: a log grows, and its files are purged.
type Verdict struct {
	// Address is the server's host and port in the config. Another one is judged anew.
	Address string `json:"address"`
	Cause   string `json:"cause"`
}

// Err returns the cause, or nil if the verdict is zero or of another address.
func (v Verdict) Err(address string) error {
	if v.Address != address {
		return nil
	}
	return fmt.Errorf(`%s (as found earlier; if the server has all changes after all, remove "lost" from the connector's offset)`, v.Cause)
}
