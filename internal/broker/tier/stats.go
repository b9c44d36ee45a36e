package tier

import "sync/atomic"

// Stats counts what a Service has done since it was created.
type Stats struct {
	// CopiedBytes and CopiedSegments count the uploads that were committed.
	CopiedBytes, CopiedSegments int64
	// DeletedObjects counts segments, manifests, pages and commit objects.
	DeletedObjects int64
	// Cleanings counts the passes of compaction that were completed.
	Cleanings int64
	// These count the failures of uploads, and of retention, compaction and deletions.
	CopyErrors, DeleteErrors int64
}

type counters struct {
	copiedBytes, copiedSegments, deletedObjects, cleanings, copyErrors, deleteErrors atomic.Int64
}

// Stats returns the current counts.
func (s *Service) Stats() Stats {
	c := &s.counters
	return Stats{
		CopiedBytes:    c.copiedBytes.Load(),
		CopiedSegments: c.copiedSegments.Load(),
		DeletedObjects: c.deletedObjects.Load(),
		Cleanings:      c.cleanings.Load(),
		CopyErrors:     c.copyErrors.Load(),
		DeleteErrors:   c.deleteErrors.Load(),
	}
}
