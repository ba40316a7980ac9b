// Package archive keeps the histories of groups in a directory or an S3 bucket, and rebuilds
// their state at any archived moment.
//
//	LOCATION/plain-1-CLUSTER/                     one [History]
//	    snapshot/SLOT-DATE-DIGEST.snap            the state after a slot
//	    log/SLOT-DATE-SLOT-DATE-DIGEST.seg        consecutive chosen entries
//	    mark/NUMBER                               of shardmasters: a [Mark] of their [Cluster]
//	    HEAD                                      the slot after which writers continue
//
// Writers need no lock. Each object appears atomically, and holds only chosen entries or
// the state that follows from them. Objects of two writers may overlap, but they agree.
// Readers ignore HEAD, and learn the restorable [Span]s from the names alone.
//
// A restored group has a new cluster id, and so a history of its own. Each entry carries the
// digest of the state after it. That exposes two groups with one id to writers and readers.
//
// A [Writer] archives a running member. [Find], [History.Replay] and [State.Install] restore one.
package archive
