package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// shape is a kind of value: a string, or a hash if it has fields.
type shape struct {
	title              string
	fields, valueBytes int
	random             bool // the values do not compress; otherwise they are zeros
}

var shapes = []shape{
	{"string of 100 bytes", 0, 100, false},
	{"string of 16 bytes", 0, 16, false},
	{"hash of 10 fields, each 8 + 32 bytes", 10, 32, false},
}

// write sends n writes as `redis-cli --pipe` does: it never waits for a reply before it sends more.
func (s shape) write(addr string, n int, key func(int) int) error {
	return s.writeNamed(addr, n, func(dst []byte, i int) []byte { return keyName(dst, key(i)) })
}

func keyName(dst []byte, i int) []byte { return fmt.Appendf(dst, "key:%010d", i) }

// writeNamed is write with a function that appends the name of each key.
func (s shape) writeNamed(addr string, n int, name func(dst []byte, i int) []byte) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	sent := make(chan error, 1)
	go func() { sent <- s.send(conn, n, name) }()
	in := resp.NewReplyReader(conn, resp.ReplyOptions{})
	for i := 0; i < n && err == nil; i++ {
		var reply resp.Value
		if reply, err = in.ReadReply(); err == nil {
			err = reply.Err()
		}
	}
	closeErr := conn.Close() // it also ends a sender that is still at work
	return cmp.Or(err, errors.Join(<-sent, closeErr))
}

func (s shape) send(conn net.Conn, n int, name func(dst []byte, i int) []byte) error {
	values := make([]byte, s.valueBytes*max(s.fields, 1))
	noise := rand.NewChaCha8([32]byte{})
	args := [][]byte{[]byte("SET"), nil, values}
	if s.fields > 0 {
		args = [][]byte{[]byte("HSET"), nil}
		for i := range s.fields {
			args = append(args, fmt.Appendf(nil, "field:%02d", i), values[i*s.valueBytes:][:s.valueBytes])
		}
	}
	var out []byte
	for i := range n {
		args[1] = name(args[1][:0], i)
		if s.random {
			_, _ = noise.Read(values) // it never fails
		}
		out = resp.AppendCommand(out, args...)
		if len(out) < 64<<10 && i < n-1 {
			continue
		}
		_ = conn.SetDeadline(time.Now().Add(process.Patience)) // Write reports a broken connection
		if _, err := conn.Write(out); err != nil {
			return err
		}
		out = out[:0]
	}
	return nil
}
