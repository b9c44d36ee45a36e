package runtime

import "time"

func init() { housekeepingInterval, keepUnused = 100*time.Millisecond, 300*time.Millisecond }
