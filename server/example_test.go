package server_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"

	"diskv/client"
	"diskv/server"
)

// A program runs a single node in its own process, and talks to it like any other client. The data outlives the node.
func Example() {
	dir, err := os.MkdirTemp("", "diskv")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	for range 2 {
		// Open loads the directory and listens. Options.Peers and Options.Index would make the node a member of a group.
		node, err := server.Open(server.Options{
			Dir: dir, Listen: "127.0.0.1:0", Group: 1,
			MinFreeBytes: 1 << 20, // a temporary directory may be small
			Logger:       slog.New(slog.DiscardHandler),
		})
		if err != nil {
			log.Fatal(err)
		}
		ctx, stop := context.WithCancel(context.Background())
		ended := make(chan error)
		go func() { ended <- server.Run(ctx, node) }()

		c, err := client.Open(ctx, node.Addr()) // any Redis client works too
		if err != nil {
			log.Fatal(err)
		}
		starts, err := c.Do(ctx, client.Update("INCR", "starts"))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("start", starts.Int)
		c.Close()

		// Run returns when the node has released its directory and its sockets.
		stop()
		if err := <-ended; err != nil {
			log.Fatal(err)
		}
	}

	// Output:
	// start 1
	// start 2
}
