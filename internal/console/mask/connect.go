package mask

// IsConnectProse reports whether a member of Connect's responses has the text of an error, which
// can quote a record.
func IsConnectProse(member string) bool {
	switch member {
	case "trace", "last_failure", "waiting", "notice", "text", "reason", "cause", "warnings", "error":
		return true
	}
	return false
}
