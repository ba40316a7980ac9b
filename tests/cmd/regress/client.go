package main

import (
	"cmp"
	"net"
	"runtime"
	"time"

	"diskv/internal/redis/resp"
)

const (
	// replyTimeout limits a pipeline with its replies. It only ends a hang, so it is far above any time on a busy machine.
	replyTimeout = time.Minute
	// bytesInOnePart is the length from which a pipeline may reach the member in parts, which then take a slot each.
	bytesInOnePart = 128 << 10
)

// client is a connection of a program. Like the methods of testing.T, its methods end the calling goroutine after a failure.
type client struct {
	app     *app
	conn    net.Conn
	in      *resp.ReplyReader
	digest  uint32        // of the replies that are left to the releases
	timeout time.Duration // replaces replyTimeout
}

// do sends one pipeline, checks all its replies, and returns the last. Like redis-py, it sends everything before it reads.
func (c *client) do(parts ...commands) resp.Value {
	pipeline := join(parts...)
	c.send(pipeline)
	return c.receive(pipeline)
}

// try sends one command, and returns its reply unchecked.
func (c *client) try(command commands) resp.Value {
	c.send(command)
	reply, err := c.in.ReadReply()
	c.app.must(err)
	return reply
}

// load loads a script, and returns its SHA.
func (c *client) load(script string) string { return string(c.do(cmd("SCRIPT LOAD", script)).Str) }

// send sends a pipeline, and leaves its replies to receive.
func (c *client) send(pipeline commands) { c.write(pipeline.encode()) }

func (c *client) write(encoded []byte) {
	c.app.slack.Add(int64(len(encoded) / bytesInOnePart))
	if c.app.concurrent {
		c.app.slack.Add(1)
	}
	_ = c.conn.SetDeadline(time.Now().Add(cmp.Or(c.timeout, replyTimeout))) // the write reports a closed connection
	if _, err := c.conn.Write(encoded); err != nil {
		c.app.abort("sending has failed: %v", err)
	}
}

// receive checks the replies of a pipeline, and returns the last. It notes every failure, so that one cannot hide another.
func (c *client) receive(pipeline commands) (reply resp.Value) {
	_ = c.conn.SetDeadline(time.Now().Add(cmp.Or(c.timeout, replyTimeout))) // the read reports a closed connection
	failed := false
	for _, command := range pipeline {
		name := command.words[0]
		var err error
		reply, err = c.in.ReadReply()
		if err != nil {
			c.app.abort("%s got no reply: %v", name, err)
		}
		_, expectsError := command.want.(refusal)
		if err := errorIn(reply); err != nil && !expectsError {
			c.app.fail("%s got the error %v", name, err)
			failed = true
		} else if !matches(reply, command.want, &c.digest) {
			c.app.fail("%s got the wrong reply %s", name, describe(reply))
			failed = true
		}
	}
	if failed {
		runtime.Goexit()
	}
	return reply
}

// subscribe subscribes a new connection to channels, with SUBSCRIBE or one of its relatives.
func (c *client) subscribe(verb string, channels ...string) { c.do(subscriptions(verb, channels)) }

func subscriptions(verb string, channels []string) commands {
	return each(len(channels), func(i int) commands { return cmd(verb, channels[i]).gets(list(anything, channels[i], i+1)) })
}

// hear checks the next message that the server pushes.
func (c *client) hear(message ...any) { c.receive(cmd("subscriber").gets(message)) }

func (c *client) close() { _ = c.conn.Close() }
