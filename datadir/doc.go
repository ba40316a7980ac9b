// Package datadir owns the data directory of a member: its lock, its IDENTITY, and its
// way back after damage.
//
//	IDENTITY      identity of the member; replaced atomically
//	IDENTITY.place  its place in a group that it has joined, or that has changed
//	PEERS         known state of the other members' disks; replaced atomically
//	SHARDMASTERS  their addresses after a change of their members
//	RESERVE       disk space for a start on a full disk; a tiny directory has none
//	LOCK          locked by the process that uses the directory
//	wal/          the log
//	snapshot/     snapshots, and the value files that they name
//	quarantine/   damaged data, cut ends of the log, dropped function libraries, and the files from before a conversion
//
// A node opens the directory and loads its replica from it:
//
//	d, err := datadir.Open(options)   // locks the directory, and checks its owner
//	r, log, err := d.Load()           // from the newest snapshot and the log
//
// A member of a larger group that finds damage quarantines its data. It then recovers
// everything from the other members, as after the loss of its disk. A single node refuses
// to start. Its operator repairs the directory with [OpenRepair], or begins a new group
// from it with [OpenSurvivor].
//
// A single node converts the data of the release before 0.1 when it starts. A larger group
// of that release becomes a new one with [OpenOldGroup].
//
// Nothing in this package deletes data that was ever durable.
//
// The load lends the store goroutines, so the keys load on all cores. If the replay or a search index needs a damaged value, the
// load stops there, and the member gets the value from a peer after its start. A running member repairs damaged files from its
// memory with [Healing], and then votes again in the same epoch.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package datadir
