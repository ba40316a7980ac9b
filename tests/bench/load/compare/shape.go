package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"time"

	"diskv/internal/resp"
	"diskv/tests/process"
)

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

// write sends n writes as `redis-cli --pipe` does: it never waits for a reply before it sends more.
func (s shape) write(addr string, n int, key func(int) int) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	sent := make(chan error, 1)
	go func() { sent <- s.send(conn, n, key) }()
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

func (s shape) send(conn net.Conn, n int, key func(int) int) error {
	value := make([]byte, s.valueBytes)
	args := [][]byte{[]byte("SET"), nil, value}
	if s.fields > 0 {
		args = [][]byte{[]byte("HSET"), nil}
		for i := range s.fields {
			args = append(args, fmt.Appendf(nil, "field:%02d", i), value)
		}
	}
	var out []byte
	for i := range n {
		args[1] = fmt.Appendf(args[1][:0], "key:%010d", key(i))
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
