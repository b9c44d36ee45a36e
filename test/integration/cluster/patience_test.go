package cluster

import "time"

// patience bounds a wait for progress, so that a broken test ends.
const patience = 2 * time.Minute
