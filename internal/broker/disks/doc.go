// Package disks is the part of the balancer that runs on each broker. A [Keeper] watches how the
// broker's disks grow, moves replicas between them, and asks the controller for help with a disk
// that it cannot relieve. Package balance makes the plans, and replica.Mover the copies.
//
// Nothing is stored. A drain is the config drained.log.dirs, and each round plans from what is on
// the disks, so a restart loses only the measured rates. See ADR 0081.
package disks
