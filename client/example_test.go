package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// startNode starts a single node and returns its address.
func startNode() (addr string, stop func()) {
	dir, err := os.MkdirTemp("", "diskv")
	if err != nil {
		panic(err)
	}
	addr = "unix:" + filepath.Join(dir, "s")
	n, err := server.Open(server.Options{
		Dir: filepath.Join(dir, "data"), Listen: addr, Group: 1, Bootstrap: true, MinFreeBytes: 1,
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Run(ctx, n)
	}()
	return addr, func() {
		cancel()
		<-done
		_ = os.RemoveAll(dir)
	}
}

func Example() {
	addr, stop := startNode()
	defer stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	c, err := client.Open(ctx, addr) // any members of the cluster
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()
	if err := c.Put(ctx, "greeting", []byte("hello")); err != nil {
		fmt.Println(err)
		return
	}
	n, err := c.Append(ctx, "greeting", []byte(", world"))
	switch {
	case errors.Is(err, client.ErrUnknownOutcome):
		fmt.Println("appended or not, at most once:", err)
		return
	case err != nil:
		fmt.Println("not appended:", err)
		return
	}
	value, ok, err := c.Get(ctx, "greeting")
	fmt.Println(n, string(value), ok, err) // 12 hello, world true <nil>
	v, err := c.Do(ctx, client.Update("INCRBY", "visits", "5"))
	fmt.Println(v.Int, err) // 5 <nil>
}

// go test would run an example with an Output comment in real time.
func TestExample(t *testing.T) {
	out, err := os.Create(filepath.Join(t.TempDir(), "stdout"))
	require.NoError(t, err)
	defer out.Close()
	stdout := os.Stdout
	os.Stdout = out
	defer func() { os.Stdout = stdout }()
	bubble.Test(t, func(*testing.T) { Example() })
	printed, err := os.ReadFile(out.Name())
	require.NoError(t, err)
	require.Equal(t, "12 hello, world true <nil>\n5 <nil>\n", string(printed))
}
