package whole

// The events that a tiered world counts itself.
const (
	coveredAcks        = "records acknowledged"
	coveredFetches     = "fetches"
	coveredRemoteReads = "remote reads"
	coveredLookups     = "lookups by time"
	coveredCommits     = "commits"
	coveredElections   = "unclean elections"
	coveredMoves       = "moves"
	coveredWipes       = "wiped disks"
	coveredTrims       = "trims"
	coveredLateWrites  = "late writes"
)

// tieredPhrases are counted by a phrase in the brokers' logs.
var tieredPhrases = map[string]string{
	"restores":            "restarted the log at the end of the remote log",
	"restarts of leaders": "restarted the leader's log at the end of the remote log",
	"remote cleanings":    "compacted the remote log",
	"expirations":         "retention has deleted tiered records",
	"detachments":         "tiering is turned off",
	"topics removed":      "removed the objects of a deleted topic",
}

func newTieredCoverage() Coverage {
	return newCoverage(tieredPhrases, coveredAcks, coveredFetches, coveredRemoteReads, coveredLookups, coveredCommits,
		coveredElections, coveredMoves, coveredWipes, coveredTrims, coveredLateWrites)
}
