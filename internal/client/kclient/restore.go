package kclient

// RestoreEpochsMin is less than the leader epochs that a restore skips, and more than elections use up.
const RestoreEpochsMin = 10_000
