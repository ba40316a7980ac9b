package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"diskv/internal/resp"
	"diskv/tests/process"
)

// memoryResults are the results of --memory.
type memoryResults struct {
	Date string      `json:"date"`
	Keys int         `json:"keys"`
	Rows []memoryRow `json:"rows"`
}

type memoryRow struct {
	Shape string `json:"shape"`
	Diskv peaks  `json:"diskv"`
	Redis peaks  `json:"redis"`
}

// peaks has the highest resident memory of a process so far, in bytes per key.
type peaks struct {
	Loaded      int64 `json:"loaded"`
	Overwritten int64 `json:"overwritten"`
}

// shape is a kind of value: a string, or a hash if it has fields.
type shape struct {
	title              string
	fields, valueBytes int
}

var shapes = []shape{
	{"string of 100 bytes", 0, 100},
	{"string of 16 bytes", 0, 16},
	{"hash of 10 fields, each 8 + 32 bytes", 10, 32},
}

// compareMemory loads each shape into a new diskvd and a new Redis.
func compareMemory(ctx context.Context, keys int, parent string, say io.Writer) (*memoryResults, error) {
	diskvd, err := process.Binary()
	if err != nil {
		return nil, err
	}
	addrs, err := process.FreePorts(len(shapes))
	if err != nil {
		return nil, err
	}
	r := &memoryResults{Date: time.Now().UTC().Format(time.DateOnly), Keys: keys, Rows: make([]memoryRow, len(shapes))}
	errs, progress := make([]error, len(shapes)), log.New(say, "", 0)
	var running sync.WaitGroup
	for i, s := range shapes {
		running.Go(func() {
			row, addr := &r.Rows[i], addrs[i]
			host, port, _ := net.SplitHostPort(addr)
			row.Shape = s.title
			if row.Diskv, errs[i] = s.measure(ctx, keys, parent, addr, diskvd, "--dir", "data", "--listen", addr); errs[i] == nil {
				row.Redis, errs[i] = s.measure(ctx, keys, parent, addr, "redis-server", "--bind", host, "--port", port, "--save", "")
			}
			progress.Printf("%+v", *row)
		})
	}
	running.Wait()
	return r, errors.Join(errs...)
}

// measure starts a server, writes every key, and then overwrites as many random keys.
// That is enough log for a snapshot.
func (s shape) measure(ctx context.Context, keys int, parent, addr string, line ...string) (p peaks, err error) {
	dir, err := os.MkdirTemp(parent, "bench-compare-")
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	sys := &system{name: line[0], servers: []*server{{name: "data", line: line, ready: accepts(addr)}}}
	defer sys.kill()
	if err := sys.start(ctx, dir); err != nil {
		return p, err
	}
	peak := func(writes int, key func(int) int) (int64, error) {
		if err := s.write(addr, writes, key); err != nil {
			return 0, fmt.Errorf("%s, %s: %w", sys.name, s.title, err)
		}
		f, err := sys.footprint(dir)
		return f.Highest / int64(keys), err
	}
	if p.Loaded, err = peak(keys, func(i int) int { return i }); err != nil {
		return p, err
	}
	random := rand.New(rand.NewPCG(1, 1))
	p.Overwritten, err = peak(keys, func(int) int { return random.IntN(keys) })
	return p, err
}

// accepts returns a function that fails until a server executes writes.
func accepts(addr string) func() error {
	return func() error {
		c, err := process.Dial(addr)
		if err == nil {
			_, err = c.Do("DEL", "absent")
			c.Close()
		}
		return err
	}
}

// write sends n writes in pipelines.
func (s shape) write(addr string, n int, key func(int) int) error {
	const pipeline = 1000
	c, err := process.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	c.Timeout = time.Minute
	value := make([]byte, s.valueBytes)
	args := [][]byte{[]byte("SET"), nil, value}
	if s.fields > 0 {
		args = [][]byte{[]byte("HSET"), nil}
		for i := range s.fields {
			args = append(args, fmt.Appendf(nil, "field:%02d", i), value)
		}
	}
	var out []byte
	for first := 0; first < n; first += pipeline {
		count := min(pipeline, n-first)
		out = out[:0]
		for i := range count {
			args[1] = fmt.Appendf(args[1][:0], "key:%010d", key(first+i))
			out = resp.AppendCommand(out, args...)
		}
		if err := c.SendRaw(string(out), count); err != nil {
			return err
		}
		for range count {
			if reply, err := c.Receive(); err != nil || reply.Err() != nil {
				return errors.Join(err, reply.Err())
			}
		}
	}
	return nil
}
