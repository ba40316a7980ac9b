package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/health"
)

// benchmark is one run of bench.
//
// Invariants:
//  1. Every command passes through send, and so names one key with the prefix of this run.
//  2. Every key has an expiry.
type benchmark struct {
	app                       *app
	duration                  time.Duration
	clients, keys, valueBytes int

	prefix  string
	written int // the keys below this number may exist
}

const (
	// benchGrace is the time for which keys outlive a run that cannot remove them.
	benchGrace = 5 * time.Minute
	// benchKeyBytes bounds the memory of a key without its value, and that of a session.
	benchKeyBytes = 200
	// benchMargin is the factor by which the room of a member must exceed the data of a run.
	benchMargin = 4
	// maxBenchClients is the number of concurrent writes of the Go client.
	maxBenchClients = 1024
	// benchDeleters is the least number of clients that remove the keys.
	benchDeleters = 64
)

func (a *app) bench() *cobra.Command {
	b := &benchmark{app: a}
	cmd := &cobra.Command{
		Use: "bench", Short: "Measure the throughput and latency of writes and reads", Args: cli.Arguments(0, 0),
		Long: `Measure SET and then GET. The benchmark uses only keys of its own, which begin with
diskv-bench: and a random id, and removes them afterwards. It refuses to run if they
could fill the memory or a disk. Its load slows other clients down.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case b.duration <= 0 || min(b.clients, b.keys, b.valueBytes) <= 0:
				return cli.Usage("--duration, --clients, --keys and --value-bytes must be above 0")
			case b.clients > maxBenchClients:
				return cli.Usage("--clients %d: must be at most %d", b.clients, maxBenchClients)
			}
			return a.withClient(cmd.Context(), func(ctx context.Context) error {
				if err := b.checkRoom(ctx); err != nil {
					return err
				}
				return b.run(cmd.Context())
			})
		},
	}
	f := cmd.Flags()
	f.DurationVar(&b.duration, "duration", 5*time.Second, "time for each of the two commands")
	f.IntVar(&b.clients, "clients", 50, "`number` of concurrent requests")
	f.IntVar(&b.keys, "keys", 10_000, "`number` of keys")
	f.IntVar(&b.valueBytes, "value-bytes", 100, "`size` of a value")
	return cmd
}

// checkRoom refuses a run that could evict keys, or make a group refuse writes.
func (b *benchmark) checkRoom(ctx context.Context) error {
	s, err := b.app.gather(ctx, b.app.addrs())
	if err != nil {
		return err
	}
	s.assess()
	if !s.Healthy {
		return fmt.Errorf("the cluster is unhealthy, so the benchmark did not start: %s", s.Next)
	}
	needed := benchMargin * (float64(b.keys)*(float64(b.valueBytes)+benchKeyBytes) + float64(max(b.clients, benchDeleters)*benchKeyBytes))
	for _, m := range s.reachable() {
		const refusal = "%s has too little free %s to run the benchmark safely: lower --keys or --value-bytes, or free some"
		switch limit := float64(m.number("maxmemory")); {
		case m.info["service"] == "shardmaster":
		case limit > 0 && float64(m.number("used_memory"))+needed > health.NearlyFull*limit,
			limit > 0 && needed > float64(health.ReadInfo(m.info).FreeFor(1, 0)): // its values may be too small to spill
			return fmt.Errorf(refusal, m.address, "memory")
		case float64(health.ReadInfo(m.info).NeededSpace())+float64(m.number("disk_min_free_bytes"))+needed > float64(m.number("disk_free_bytes")):
			return fmt.Errorf(refusal, m.address, "disk space")
		}
	}
	return nil
}

func (b *benchmark) run(ctx context.Context) error {
	b.prefix = "diskv-bench:" + rand.Text() + ":"
	if !b.app.JSON {
		b.app.Printf("%s, %s, values of %s, %v for each command\n",
			cli.Count(b.clients, "client"), cli.Count(b.keys, "key"), cli.Count(b.valueBytes, "byte"), b.duration)
	}
	results, err := b.writeAndRead(ctx)
	if left := b.removeKeys(); left != nil {
		fmt.Fprintf(b.app.Err, "keys %s* may remain, and expire within %v: %v\n", b.prefix, b.lifetime(), left)
	}
	if err != nil {
		return err
	}
	return b.app.Result(results, func() {
		var rows [][]string
		for _, r := range results {
			rows = append(rows, []string{r.Command, strconv.Itoa(r.Requests), rate(r.PerSecond), latency(r.P50), latency(r.P99), latency(r.Max)})
		}
		b.app.Table([]string{"COMMAND", "REQUESTS", "PER SECOND", "P50", "P99", "MAX"}, rows)
	})
}

// removeKeys lets the keys expire, and then deletes the rest. Deleting all would raise the alert for a mass deletion.
func (b *benchmark) removeKeys() error {
	workers, written := max(b.clients, benchDeleters), func(i int) bool { return i < b.written }
	_ = repeat(workers, written, func(i int) error { return b.send("PEXPIRE", i, []byte("1")) }) // DEL reports a lasting fault
	return repeat(workers, written, func(i int) error { return b.send("DEL", i) })
}

func (b *benchmark) lifetime() time.Duration { return 2*b.duration + benchGrace }

func (b *benchmark) writeAndRead(ctx context.Context) ([]benchResult, error) {
	value := make([]byte, b.valueBytes)
	_, _ = rand.Read(value) // never fails
	writes, err := b.measure(ctx, "SET", b.keys, value, []byte("PX"), strconv.AppendInt(nil, b.lifetime().Milliseconds(), 10))
	b.written = min(writes.Requests, b.keys)
	if err != nil {
		return nil, err
	}
	reads, err := b.measure(ctx, "GET", b.written)
	return []benchResult{writes, reads}, err
}

// measure sends a command for the first keys in turn, at least once.
func (b *benchmark) measure(ctx context.Context, command string, keys int, args ...[]byte) (benchResult, error) {
	var times latencies
	begun := time.Now()
	more := func(i int) bool { return i == 0 || ctx.Err() == nil && time.Since(begun) < b.duration }
	err := repeat(b.clients, more, func(i int) error {
		sent := time.Now()
		err := b.send(command, i%keys, args...)
		times.add(time.Since(sent))
		return err
	})
	if err == nil {
		err = context.Cause(ctx)
	}
	return times.result(command, time.Since(begun)), err
}

// repeat has workers call do with 0, 1, 2 and so on without a gap, while more allows it.
// It stops at the first error.
func repeat(workers int, more func(i int) bool, do func(i int) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var working sync.WaitGroup
	for range workers {
		working.Go(func() {
			for i := next.Load(); failure.Load() == nil && more(int(i)); i = next.Load() {
				if !next.CompareAndSwap(i, i+1) {
					continue
				}
				if err := do(int(i)); err != nil {
					failure.CompareAndSwap(nil, new(err))
				}
			}
		})
	}
	working.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

// send executes a command on a key of this run. An interrupt does not cancel it, because a
// SET could then overtake the DEL of its key.
func (b *benchmark) send(command string, key int, args ...[]byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), b.app.timeout)
	defer cancel()
	args = append([][]byte{[]byte(command), []byte(b.prefix + strconv.Itoa(key))}, args...)
	_, err := b.app.client.Do(ctx, client.Command{Args: args, Key: 1, Write: command != "GET"})
	return err
}
