// Package server runs one member of a group in a process. It opens the sockets and
// connects these packages:
//
//	redis      client connections and the commands outside the log
//	monitor    metrics, health checks and the status page
//	route      the view of leaders and shards; forwarding; shard migration
//	node       the event loop: replica, log writer, snapshots
//	transport  streams between the members
//	config     the options
//
// A program needs two calls:
//
//	n, err := server.Open(options)
//	if err != nil {
//		return err // invalid options, a directory of another replica, or damage
//	}
//	err = server.Run(ctx, n) // until ctx ends, or the disk fails
//
// The example runs a single node with a client. Of the packages below this one, only config is meant for embedding.
package server
