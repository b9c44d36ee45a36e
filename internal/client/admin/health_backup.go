package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// BackupCheck names the check of the backup, which is left out if the cluster neither has nor reads one.
const BackupCheck = "backup"

// BackupAge says how much a restore would lose.
type BackupAge struct {
	Seconds *float64 `json:"age_seconds" doc:"Of the newest restore point; null if there is none."`
	Overdue bool     `json:"overdue"`
}

// checkBackup asks a broker that has a bucket, if there is one. Other brokers might log the request as a denied move.
func (e *examiner) checkBackup(ctx context.Context, h *Health, all []brokerDirs) {
	i := slices.IndexFunc(all, func(b brokerDirs) bool { return b.err == nil && b.tiering.URL != "" })
	if i < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(e.Timeout, extensionTimeout))
	defer cancel()
	broker := all[i].broker.NodeID
	outcome, err := SendBackupCommand(ctx, e.client.Broker(int(broker)), backupapi.Command{Op: backupapi.OpStatus})
	if err != nil {
		h.warn(fmt.Sprintf("broker %d does not report the state of the backup: %v", broker, err), "try moldau backup status, which waits longer")
		h.skipCheck(BackupCheck, "its state is unknown")
		return
	}
	h.judgeBackup(outcome.Status)
}

// judgeBackup gives its problems a subject, as checkTiering does.
func (h *Health) judgeBackup(s *backupapi.Status) {
	if !s.Enabled && len(s.Borrowing) == 0 {
		return
	}
	problems, warnings := BackupFindings(s)
	h.report(CheckProblem, &Subject{Kind: "bucket", Name: s.URL}, problems...)
	h.report(CheckWarning, nil, warnings...)
	if !s.Enabled {
		h.closeCheck(BackupCheck, "the cluster is not backed up")
		return
	}
	h.Backup = &BackupAge{Overdue: s.Overdue}
	if s.Latest != nil {
		h.Backup.Seconds = new(float64(s.AgeMs) / 1000)
	}
	h.closeCheck(BackupCheck, backupAgeText(s))
}

func backupAgeText(s *backupapi.Status) string {
	age := prose.Duration(time.Duration(s.AgeMs) * time.Millisecond)
	if s.Latest == nil {
		return "there is no restore point after " + age
	}
	return "the newest restore point is " + age + " old"
}

// BackupFindings returns what is wrong with a backup, and what puts a restore at risk.
func BackupFindings(s *backupapi.Status) (problems, warnings []Problem) {
	switch {
	case s.Enabled && s.Problem != "":
		problems = append(problems, Problem{
			What: fmt.Sprintf("the backup fails, and %s: %s", backupAgeText(s), s.Problem),
			Do:   "remove the cause; brokers retry by themselves, and moldau backup now tries at once",
		})
	case s.Enabled && s.Overdue:
		p := Problem{What: "the backup is overdue: " + backupAgeText(s), Do: "check that every partition has a leader, and look for the cause in the brokers' logs"}
		if s.PendingBytes > 0 {
			p.What += fmt.Sprintf(", and %s wait for upload", prose.Bytes(s.PendingBytes))
			p.Do = "wait if that shrinks; otherwise raise remote.log.manager.copy.max.bytes.per.second, or check the bandwidth to the bucket"
		}
		problems = append(problems, p)
	}
	if s.Enabled && s.KeyID == "" {
		warnings = append(warnings, Problem{
			What: "the backup has no key, so it leaves out passwords, secret configs and the configs of connectors",
			Do:   "create one with moldau secret new, set backup.key.file on every broker, and keep a copy elsewhere (docs/operate/backup.md#the-key)",
		})
	}
	if len(s.Borrowing) > 0 {
		var topics []string
		var bytes int64
		for _, b := range s.Borrowing {
			topics = append(topics, b.Topic)
			bytes += b.Bytes
		}
		warnings = append(warnings, Problem{
			What: fmt.Sprintf("%s of restored records are still read from the backup that they came from: %s", prose.Bytes(bytes), prose.FirstNames(topics)),
			Do: "keep that backup and its restore point until they are copied; moldau backup status shows what is left. " +
				"The points that are taken until then need it too",
		})
	}
	return problems, warnings
}
