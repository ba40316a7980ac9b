// Package archive keeps the histories of groups in a directory or an S3 bucket, and rebuilds
// their state at any archived moment.
//
//	LOCATION/plain-1-CLUSTER/                     one [History]
//	    snapshot/SLOT-DATE-DIGEST.snap            the state after a slot
//	    log/SLOT-DATE-SLOT-DATE-DIGEST.seg        consecutive chosen entries
//	    mark/NUMBER                               of shardmasters: a [Mark] of their [Cluster]
//	    gap/SLOT-SLOT.v1                          slots that a leader could not archive
//	    heads/RANK-SLOT-DIGEST.v2                 the newest one has the slot after which writers continue
//	    HEAD                                      the same at level 0.1, and the only object that changes
//
// An encrypted snapshot or segment has the further ending .KEYS.enc.
//
// Writers need no lock. Each object appears atomically, and holds only chosen entries or
// the state that follows from them. Objects of two writers may overlap, but they agree.
// Readers learn the restorable [Span]s from the names alone. The head shows them a lost end.
//
// A restored group has a new cluster id, and so a history of its own. Each entry carries the
// digest of the state after it. That exposes two groups with one id, and a member with a wrong
// state, to writers and readers.
//
// A [Writer] archives a running member. [Find], [History.Replay] and [State.Install] restore one.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package archive
