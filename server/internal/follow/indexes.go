package follow

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// The full copy of a Redis or Valkey has its indexes in a private format, so the group asks for them on a second connection. The
// answer is a little newer than the copy, and the stream repeats the changes in between. That is harmless, except for an index that
// has been dropped with its keys: only the old definition tells which those are. So the group also asks before PSYNC, and takes
// another copy if one of those definitions has not lasted.

// sourceIndexes are the indexes of one full copy.
type sourceIndexes struct {
	ask func() ([]indexdef.Info, error)

	expected bool // the source has the module
	before   []indexdef.Info

	settled bool
	all     []indexdef.Info
	err     error
}

// expect precedes PSYNC at a source that has the module.
func (x *sourceIndexes) expect() {
	x.expected = true
	x.before, _ = x.ask() // a lasting failure shows again in settle
}

// settle learns the definitions at its first call. The error matters only if the copy has indexes.
func (x *sourceIndexes) settle() error {
	if !x.settled {
		x.settled = true
		x.all, x.err = x.ask()
		if x.err == nil {
			x.err = x.check()
		}
	}
	return x.err
}

func (x *sourceIndexes) check() error {
	for _, old := range x.before {
		if now := indexdef.Find(x.all, old.DB, old.Name); now == nil || !now.Resembles(&old) {
			return fmt.Errorf("%v has changed at the start of the full copy", old)
		}
	}
	sandbox := kv.NewSandbox(1)
	for _, i := range x.all {
		obstacle := i.Obstacle
		if err := sandbox.Do(i.DB, i.Commands()[0]); err != nil {
			obstacle = cmp.Or(obstacle, err.Error())
		}
		if obstacle != "" {
			return final{fmt.Errorf("%v cannot be copied: %s; change or drop it at the source", i, obstacle)}
		}
	}
	return nil
}

// indexedCopy is an [ingest.Receiver] that adds the indexes to a full copy.
type indexedCopy struct {
	ingest.Receiver
	indexes *sourceIndexes
	defined bool
	failure error // the copy has indexes, and their definitions are unknown
}

// read is [ingest.Read]. It defines the indexes before the keys if it can, so that they are complete at the switch, and count for the memory.
func (c *indexedCopy) read(in *bufio.Reader, o ingest.Options) error {
	if c.indexes.settled && c.indexes.err == nil {
		if err := c.define(); err != nil {
			return err
		}
	}
	return ingest.Read(in, o, c)
}

func (c *indexedCopy) Note(n ingest.Note) error {
	if !n.UnreadIndexes {
		return c.Receiver.Note(n)
	}
	c.failure = c.indexes.settle()
	if c.failure != nil || c.defined {
		return c.failure
	}
	return c.define()
}

func (c *indexedCopy) define() (err error) {
	c.defined = true
	if slices.ContainsFunc(c.indexes.all, func(i indexdef.Info) bool { return i.HidesAliases }) {
		err = c.Receiver.Note(ingest.Note{Text: indexdef.HiddenAliases})
	}
	for _, i := range c.indexes.all {
		for _, detail := range i.Lost {
			err = cmp.Or(err, c.Receiver.Note(ingest.Note{Text: fmt.Sprintf("%v: %s", i, detail)}))
		}
		err = cmp.Or(err, ingest.Define(i.Definition, c.Receiver))
		if err != nil {
			break
		}
	}
	return err
}

// prepareIndexes precedes PSYNC. The copy of a diskv has its definitions in a readable form.
func (c *connection) prepareIndexes(ctx context.Context) {
	c.indexes.ask = func() ([]indexdef.Info, error) { return c.askIndexes(ctx) }
	if c.info[searchModule] != "" && c.info["cluster_id"] == "" {
		c.indexes.expect()
	}
}

// askIndexes returns the present indexes of the source. If that hides its aliases, they are those that its stream has shown earlier.
func (c *connection) askIndexes(ctx context.Context) ([]indexdef.Info, error) {
	var own *kv.Image
	if err := c.link.node.DoBetweenCommands(func(r *replica.Replica) { own = node.StoreOf(r).Image() }); err != nil {
		return nil, err
	}
	known := own.Indexes()
	own.Close()
	const buffer = 16 << 10
	s, err := dial(ctx, c.link.node.Options(), c.address, &c.state, buffer)
	if err != nil {
		return nil, err
	}
	defer s.close()
	source := s.asServer()
	all, err := source.Indexes(indexdef.AllDatabases)
	if err == nil {
		err = source.FindAliases(all, known)
	}
	if reply, _ := errors.AsType[resp.ErrorReply](err); reply.Code() == "NOPERM" || reply.Code() == "ERR" || errors.Is(err, indexdef.ErrNoSearch) {
		err = final{fmt.Errorf("the source has search indexes, and does not describe them: %w; give the user %s", err, indexdef.Permissions)}
	}
	return all, err
}

// asServer uses the socket for nested replies. No other use may follow.
func (s *socket) asServer() indexdef.Server {
	in, selected := resp.NewReplyReader(s.in, resp.ReplyOptions{MaxReply: 4 * maxReply, MaxElems: maxReply / 4}), 0
	ask := func(words ...string) (v resp.Value, err error) {
		err = s.send(words...)
		if err == nil {
			v, err = in.ReadReply()
		}
		return v, cmp.Or(err, v.Err())
	}
	return func(db int, words ...string) (resp.Value, error) {
		if db != selected {
			if v, err := ask("SELECT", strconv.Itoa(db)); err != nil {
				return v, err
			}
			selected = db
		}
		return ask(words...)
	}
}
