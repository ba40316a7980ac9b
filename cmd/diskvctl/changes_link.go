package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/feedqueue"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/respconn"
)

// feedSilence is the time after which a silent member counts as cut off. It sends a PING every
// five seconds.
const feedSilence = 20 * time.Second

var errPositionGone = errors.New("no member has the position any more")

// isRefusal reports whether an error is the reply of a member.
func isRefusal(err error) bool {
	_, is := errors.AsType[resp.ErrorReply](err)
	return is
}

// isFinal reports whether a member has refused the feed for a reason that lasts.
func isFinal(err error) bool {
	code := verdict.CodeOf(err)
	return code == "ERR" || code == "NOPERM" || code == "NOAUTH" || code == "WRONGPASS"
}

// feedLink is a connection on which diskvctl is a replica that wants no keys.
type feedLink struct {
	conn     net.Conn
	commands *resp.ReplyReader
	close    func()

	position   backlog.Position // after the last whole change
	read       int64            // bytes of the feed after position
	db         int
	beforeWait func() error // runs before each read of the connection; may be nil
	ackedAt    time.Time
}

// openFeed asks a member for the feed after a position, or from now on if that is zero.
func (a *app) openFeed(ctx context.Context, addr string, from backlog.Position) (*feedLink, error) {
	conn, err := respconn.Dial(ctx, addr, a.timeout, certs.For(a.options.TLS, addr))
	if err != nil {
		return nil, err
	}
	l := &feedLink{conn: conn, close: respconn.CloseWith(ctx, conn)}
	var greeting [][]string
	if a.options.User != "" || a.options.Password != "" {
		greeting = append(greeting, []string{"AUTH", cmp.Or(a.options.User, "default"), a.options.Password})
	}
	// The version and the capability admit all commands of the feed.
	greeting = append(greeting, []string{"REPLCONF", "version", "9.0.0", "capa", "diskv-0.3", "rdb-filter-only", ""})
	if err := l.begin(greeting, from); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// begin sends the greeting and PSYNC, and skips the empty copy.
func (l *feedLink) begin(greeting [][]string, from backlog.Position) error {
	in := bufio.NewReader(l)
	psync := []string{"PSYNC", "?", "-1"}
	if from != (backlog.Position{}) {
		psync = []string{"PSYNC", from.ID.String(), strconv.FormatInt(from.Offset+1, 10)}
	}
	var status string
	for _, words := range append(greeting, psync) {
		err := l.send(words...)
		if err == nil {
			status, err = respconn.ReadLine(in)
		}
		if err != nil {
			return err
		}
	}
	l.commands = resp.NewReplyReader(in, resp.ReplyOptions{MaxReply: 2 << 30, MaxElems: 1 << 30, Buffer: 64 << 10})
	if from != (backlog.Position{}) {
		l.position = from
		if !strings.HasPrefix(status, "+CONTINUE") {
			return errPositionGone
		}
		return nil
	}
	var ok bool
	l.position, ok = backlog.ParsePosition(strings.Replace(strings.TrimPrefix(status, "+FULLRESYNC "), " ", ":", 1))
	if !ok {
		return fmt.Errorf("unexpected reply to PSYNC: %.100q", status)
	}
	head, err := respconn.ReadLine(in)
	if err != nil {
		return err
	}
	size, err := strconv.Atoi(strings.TrimPrefix(head, "$"))
	if err == nil {
		_, err = in.Discard(size)
	}
	return err
}

func (l *feedLink) send(words ...string) error {
	_ = l.conn.SetDeadline(time.Now().Add(feedSilence))
	return respconn.Send(l.conn, words)
}

// Read reads the connection. It acknowledges the position about once a second.
func (l *feedLink) Read(b []byte) (int, error) {
	if l.beforeWait != nil {
		if err := l.beforeWait(); err != nil {
			return 0, err
		}
		if time.Since(l.ackedAt) >= time.Second {
			l.ackedAt = time.Now()
			_ = l.send("REPLCONF", "ACK", strconv.FormatInt(l.position.Offset, 10)) // the read fails too
		}
	}
	_ = l.conn.SetDeadline(time.Now().Add(feedSilence))
	return l.conn.Read(b)
}

// next returns the commands of the next change, and advances the position. A PING has none. No
// position lies between a SELECT of another database and its command.
func (l *feedLink) next() (commands []feedCommand, err error) {
	for open := false; ; {
		v, err := l.commands.ReadReply()
		if err != nil {
			return nil, err
		}
		if len(v.Elems) == 0 {
			return nil, errors.New("the replication stream contains something that is not a command")
		}
		l.read += int64(len("*\r\n") + len(strconv.Itoa(len(v.Elems))))
		words := make([][]byte, len(v.Elems))
		for i, e := range v.Elems {
			l.read += int64(len("$\r\n\r\n") + len(strconv.Itoa(len(e.Str))) + len(e.Str))
			words[i] = e.Str
		}
		words = indexdef.FromStream(words)
		args := make([]any, len(words))
		for i, word := range words {
			args[i] = argumentJSON(word)
		}
		switch name := string(words[0]); name {
		case "SELECT":
			l.db, _ = strconv.Atoi(string(v.Elems[len(v.Elems)-1].Str))
		case "MULTI", "EXEC":
			open = name == "MULTI"
		case "PING", feedqueue.Publish, feedqueue.ShardPublish: // unlike that of a transaction, a plain message is no part of a change
		default:
			commands = append(commands, feedCommand{l.db, args})
		}
		if !open && l.db == 0 {
			l.position.Offset, l.read = l.position.Offset+l.read, 0
			return commands, nil
		}
	}
}
