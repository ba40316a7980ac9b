// Package client talks to a diskv cluster. It finds the leader of the group
// that serves a key, and executes every write exactly once, despite crashes and
// shard migrations.
//
//	c, err := client.Open(ctx, "10.0.0.1:7379", "10.0.0.2:7379")
//	defer c.Close()
//	err = c.Put(ctx, "greeting", []byte("hello"))
//	n, err := c.Append(ctx, "log", []byte("line\n"))
//	value, ok, err := c.Get(ctx, "greeting")
//	v, err := c.Do(ctx, client.Update("INCRBY", "visits", "5"))
//	switch {
//	case errors.Is(err, client.ErrUnknownOutcome): // the write may have been executed
//	case err != nil: // not executed, or the command's own error reply
//	}
//
// Every call retries until it has an answer or its context ends. It follows
// redirects, and waits out lost connections, elections and shard migrations. So
// give each context a deadline.
//
// Guarantees. A write that returned nil was executed exactly once and is on the
// disks of a majority. A write that returned [ErrUnknownOutcome] was executed
// at most once, or may still be. After any other error the write was not
// executed and never will be. There are two exceptions: [ErrReplyNotKept], and
// an [ErrorReply] that is the command's own answer. Reads are linearizable. The
// client swallows no error and guesses no outcome.
//
// Exactly-once writes use sessions (DISKV.ONCE). A write carries a session id
// and a sequence number, and a retry carries the same number. The group
// remembers the last number of each session and its reply. A session has one
// write at a time, so the client keeps as many sessions as it had concurrent
// writes, at most [Options.MaxWrites]. It replaces them long before they
// expire. After an unknown outcome the next write of the session uses a higher
// number, which shuts out late copies of the earlier write.
//
// A [Txn] executes several commands at once if the keys that it watches have
// not changed.
//
// Two kinds of writes are refused, because sessions cannot carry them. The
// client refuses writes without a key. A sharded cluster refuses writes to several
// shards (CROSSSLOT): use a {tag} in the keys, or one call for each key.
//
// The addresses that Open gets define the cluster, and may be tunnels. The client
// uses an advertised address only after it has checked the cluster id there, and
// sends no password to another store ([ErrOtherCluster]). When it cannot reach a
// leader, the client goes through other members and the given addresses. If
// another cluster takes over a given address, as after a restore, the client
// follows it once no member of the first one answers. That includes an unrelated
// store at the port of a closed tunnel.
//
// The client asks for the members every 10 seconds, and after a failure. So it follows changes of
// the members, unless all that it knows are gone within that time.
//
// Goroutines share a few connections to each member, and their commands travel
// together. [Options.MaxReplyBytes] limits the memory for a reply.
// [Client.Close] leaves no goroutine behind.
//
// [Shardmaster] is the client of the shardmasters, which assign shards to
// groups.
package client
