package cold

// Job is disk work that a replica gives to a worker. The worker returns it to the replica afterwards.
type Job interface {
	// Work may wait for the disk. Any goroutine may call it.
	Work()
}

// Status adds the knowledge of a replica to the figures of its machine. These totals begin with the process.
type Status struct {
	Stats
	FailedReads  int64 // total
	Repaired     int64 // total of the values that were written back into their files
	FailedSpills int64 // total

	LostKeys []string // the first keys whose values no member can read
	// MissingKeys are the first keys whose values no member had at the last attempt, although some may have been behind.
	MissingKeys []string
	// LostIn and MissingIn have the database of each of those keys.
	LostIn, MissingIn []int

	SpillError error // of the last spill, or nil
	WritesWait bool  // for a spill
	Hung       bool  // a read, or a spill for which writes wait, makes no progress
	Reloading  bool  // the log needs a value that the others no longer have, so the member waits for a snapshot of the leader
	Salvaging  bool  // the log needs a lost value, so the member repairs its other values, and then ends

	AcceptsBacklog bool // the member is Reloading, and has the memory to vote for further entries
}

// UnreadableSource is the problem of a copy whose source has a damaged snapshot. Leaders report this text, and diskvctl knows it.
const UnreadableSource = "its source cannot read the snapshot"
