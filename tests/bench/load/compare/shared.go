package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"time"

	"diskv/tests/support/process"
)

// Many libraries send the commands of all callers over one connection, where reads and writes alternate. No load of
// valkey-benchmark does that, because each has one kind of command.

// nodePrograms is the directory with ioredis and BullMQ, seen from this module.
const nodePrograms = "../../compat/node"

// sharedLoad returns the throughput of a server under a load on one connection.
type sharedLoad func(ctx context.Context, addr string, duration time.Duration) (float64, error)

var sharedLoads = []struct {
	row string
	run sharedLoad
}{
	{"shared-mixed", mixedPipelines},
	{"shared-ioredis", nodeLoad("callers.mjs")},
	{"shared-bullmq", nodeLoad("completions.mjs")},
}

// compareShared measures each of these loads at the leader, and at Valkey's primary.
func compareShared(ctx context.Context, b *bench) (map[string]*bulkResults, error) {
	systems, err := newSystems(valkey, false)
	if err != nil {
		return nil, err
	}
	if _, err := b.start(ctx, systems[:2]...); err != nil {
		return nil, err
	}
	if err := b.keepAwake(ctx); err != nil {
		return nil, err
	}
	rows := make(map[string]*bulkResults)
	for _, load := range sharedLoads {
		on := func(name string) func() (float64, error) {
			return func() (float64, error) {
				addr, err := b.system(name).target(false)
				if err != nil {
					return 0, err
				}
				return load.run(ctx, addr, b.settings.Duration)
			}
		}
		rows[load.row], err = b.compareTwo(ctx, amount{}, on(diskv), on(valkey))
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// mixedDepth is the number of commands in a pipeline of [mixedPipelines].
const mixedDepth = 100

// mixedPipeline returns reads of a thousand keys, with a fifth of writes among them.
func mixedPipeline(random *rand.Rand) (commands [][]string) {
	for range mixedDepth {
		key := string(keyName(nil, random.IntN(1000)))
		if random.IntN(5) == 0 {
			commands = append(commands, []string{"SET", key, value})
		} else {
			commands = append(commands, []string{"GET", key})
		}
	}
	return commands
}

// mixedPipelines is a [sharedLoad] that sends one such pipeline at a time.
func mixedPipelines(ctx context.Context, addr string, duration time.Duration) (float64, error) {
	c, err := process.Dial(addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	random, pipelines := rand.New(rand.NewPCG(1, 0)), make([]string, 100)
	for i := range pipelines {
		pipelines[i] = encode(mixedPipeline(random))
	}
	begun, sent := time.Now(), 0
	for ; time.Since(begun) < duration && ctx.Err() == nil; sent++ {
		if err := c.SendRaw(pipelines[sent%len(pipelines)], mixedDepth); err != nil {
			return 0, err
		}
		for range mixedDepth {
			reply, err := c.Receive()
			if err := errors.Join(err, reply.Err()); err != nil {
				return 0, err
			}
		}
	}
	return float64(sent*mixedDepth) / time.Since(begun).Seconds(), ctx.Err()
}

// nodeLoad returns the load of a program that prints its throughput.
func nodeLoad(program string) sharedLoad {
	return func(ctx context.Context, addr string, duration time.Duration) (float64, error) {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			return 0, err
		}
		out, err := output(ctx, nodePrograms, "node", program, host, port, strconv.FormatFloat(duration.Seconds(), 'f', -1, 64))
		if err != nil {
			return 0, err
		}
		return strconv.ParseFloat(out[strings.LastIndex(out, "\n")+1:], 64)
	}
}
