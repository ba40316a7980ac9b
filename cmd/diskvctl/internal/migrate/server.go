package migrate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
)

// server is one connection to a Redis or a Sentinel. It never connects again, so all that it learns concerns one process.
type server struct {
	address string
	out     *outside
	conn    int
}

// errSilent marks a server that cannot be reached, or whose connection has failed.
var errSilent = errors.New("does not answer")

func silent(address string, cause error) error {
	return fmt.Errorf("%s %w (%w)", address, errSilent, cause)
}

// dial connects and logs in. The caller must close the server once.
func (o *outside) dial(ctx context.Context, address string, login Login) (*server, error) {
	o.conns++
	s := &server{address: address, out: o, conn: o.conns}
	err := o.do(request{kind: connect, ctx: ctx, limit: o.timeout, address: address, conn: s.conn, login: login}).err
	switch {
	case err != nil:
		return nil, err
	case login.User != "":
		_, err = s.ask("AUTH", login.User, login.Password)
	case login.Password != "":
		_, err = s.ask("AUTH", login.Password)
	}
	if err == nil {
		return s, nil
	}
	s.close()
	if reply, refused := errors.AsType[resp.ErrorReply](err); refused { // its text may quote the password
		return nil, fmt.Errorf("%s refuses the login with %s: give a URL with its user and password", address, reply.Code())
	}
	return nil, err
}

func (s *server) close() { s.out.do(request{kind: hangUp, conn: s.conn}) }

// pipe sends commands together. It returns their replies up to the first error reply.
func (s *server) pipe(commands ...[]string) ([]resp.Value, error) {
	r := s.out.do(request{kind: send, limit: s.out.timeout, address: s.address, conn: s.conn, commands: commands})
	if r.err != nil {
		return nil, r.err
	}
	for i, v := range r.replies {
		if v.Err() != nil {
			return r.replies[:i], fmt.Errorf("%s refuses %s: %w", s.address, commands[i][0], v.Err())
		}
	}
	return r.replies, nil
}

func (s *server) ask(words ...string) (resp.Value, error) {
	replies, err := s.pipe(words)
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], nil
}

// atomically runs commands in a transaction, and returns their replies, which may be errors.
func (s *server) atomically(commands ...[]string) ([]resp.Value, error) {
	replies, err := s.pipe(append(append([][]string{{"MULTI"}}, commands...), []string{"EXEC"})...)
	if err != nil {
		return nil, err
	}
	results := replies[len(replies)-1].Elems
	if len(results) != len(commands) {
		return nil, fmt.Errorf("%s has not executed a transaction", s.address)
	}
	return results, nil
}

func (s *server) info() (info, error) {
	v, err := s.ask("INFO")
	return resp.InfoFields(v.Str), err
}

// settings returns the present values of those settings that the server has.
func (s *server) settings(names ...string) (map[string]string, error) {
	values := map[string]string{}
	for _, name := range names {
		v, err := s.ask("CONFIG", "GET", name)
		if err != nil {
			return nil, fmt.Errorf("%w: a move needs CONFIG, CLIENT and REPLICAOF at the source", err)
		}
		if len(v.Elems) >= 2 {
			values[name] = string(v.Elems[1].Str)
		}
	}
	return values, nil
}

// sentinels returns the number of Sentinels that watch the server.
func (s *server) sentinels() (int, error) {
	v, err := s.ask("PUBSUB", "NUMSUB", "__sentinel__:hello")
	if err != nil || len(v.Elems) != 2 {
		return 0, err
	}
	return int(v.Elems[1].Int), nil
}

// info is a reply to INFO, or any other list of fields.
type info map[string]string

func (i info) number(name string) int64 {
	n, _ := strconv.ParseInt(i[name], 10, 64)
	return n
}

func (i info) isPrimary() bool { return i["role"] == "master" }

// primary returns the address that a replica follows.
func (i info) primary() string { return net.JoinHostPort(i["master_host"], i["master_port"]) }

func (i info) position(id, offset string) backlog.Position {
	parsed, _ := backlog.ParseID(i[id])
	return backlog.Position{ID: parsed, Offset: i.number(offset)}
}

// end returns the position after the last byte of a server's own stream, or of a group's feed.
func (i info) end() backlog.Position { return i.position("master_replid", "master_repl_offset") }

// fork returns the position at which a replica was promoted.
func (i info) fork() backlog.Position {
	p := i.position("master_replid2", "second_repl_offset")
	p.Offset--
	return p
}

// followed returns the position of a group in the stream of its source.
func (i info) followed() backlog.Position { return i.position("source_replid", "slave_repl_offset") }
