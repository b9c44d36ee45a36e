package metrics

import "github.com/moldau/moldau/internal/broker/backup"

var (
	ofBackup = &section{title: "Backup", intro: "From every broker with `backup.enable=true`. Only the one that coordinates the backup counts points and failures, so sum those over the brokers."}

	backupAge      = ofBackup.gauge("backup_age_seconds", "The age of the newest restore point or, if there is none, the time since the broker started.")
	backupPoint    = ofBackup.gauge("backup_newest_point", "The number of the newest restore point; 0 if there is none.")
	backupOverdue  = ofBackup.gauge("backup_overdue", "1 if that age is more than twice backup.interval.ms, and more than a minute above it, else 0.")
	backupPoints   = ofBackup.counter("backup_points_total", "Restore points that were taken.")
	backupFailures = ofBackup.counter("backup_failures_total", "Failed attempts to take a restore point.")
	backupUploaded = ofBackup.counter("backup_uploaded_bytes_total", "Bytes of records that were uploaded for the backup alone, not for tiered storage.")
)

// WatchBackup adds the backup, if it is enabled.
func (r *Registry) WatchBackup(service *backup.Service) {
	r.watch("backup", func(s *samples) {
		stats := service.Stats()
		if !stats.Enabled {
			return
		}
		s.add(backupAge, stats.Age.Seconds())
		s.add(backupPoint, float64(stats.Latest))
		s.add(backupOverdue, oneIf(stats.Overdue))
		s.add(backupPoints, float64(stats.Points))
		s.add(backupFailures, float64(stats.Failures))
		s.add(backupUploaded, float64(stats.UploadedBytes))
	})
}
