// Package migrate moves shards between groups. A [Mover] runs on the leader of each group.
// It asks the shardmasters and other groups questions, and turns the answers into commands for
// its own group. A [Census] runs on the leader of the shardmasters and asks the groups about
// their progress.
//
// Both are pure functions of their inputs: no clock, socket or goroutine.
//
//	m := migrate.New(migrate.Options{Group: 7})
//	for {                                        // on the goroutine of the replica
//		m.Answered(id, reply, err)           // once for each request
//		out := m.Step(now, leading, incarnation, store.Migration())
//		carry(out.Requests)
//		propose(out.Propose)                 // through the group's own log
//	}
//
// The mover has six tasks. It takes the next config when every shard of the present one is
// installed. It pulls the streams of awaited shards, a few chunks ahead of the log. It freezes
// the next batch of shards when their new owner asks for it ([Mover.Wanted]). It releases a
// batch when the new owner has it. It asks the shardmasters whether they know its group.
// It copies the other groups' changes of programs, users and settings ([Mover.SharePrograms]), and
// before its first shards the users and settings from before any shared change ([Mover.CopySetups]).
//
// A move takes all that an idle group has, and yields to the requests of a busy one ([Mover.SetLoad]).
//
// An operator can call off a move whose target has run out of memory ([Mover.CallOff]).
//
// A [Conversion] makes a plain group the first group of a cluster.
//
// Safety never depends on this package. The group's log judges every proposal (package kv), so
// requests and proposals may be lost, doubled, late, and made by two leaders at once. The
// driver owns the connections, and chooses among the servers of a group.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package migrate
