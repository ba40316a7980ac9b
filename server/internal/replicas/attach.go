package replicas

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// Conn is the connection of a replica.
type Conn interface {
	// Write sends bytes without a time limit.
	Write([]byte) (int, error)
	// HangUp closes the connection. It may block.
	HangUp()
	// Addr returns the address of the replica.
	Addr() string
	// Silence returns the time since the last bytes of the replica.
	Silence() time.Duration
	// CatchUp reports whether this member has applied all acknowledged writes within a time.
	CatchUp(limit time.Duration) bool
}

// Request is SYNC or PSYNC.
type Request struct {
	Partial bool             // PSYNC, whose reply begins with a status
	From    backlog.Position // zero: the replica has no data of a feed
}

// maxCopies limits the concurrent full copies, because each takes a processor.
const maxCopies = 8

// errOneGroup is for a replica that would take the keys of one group for all that the member's clients see.
var errOneGroup = errors.New("this member forwards to other groups, whose keys a copy would lack: use diskvctl backup, or copy each group after diskvctl option set forward no")

// missesGroups reports whether a replica would get that. One that wants no keys, such as diskvctl changes, has no copy.
func (h *Hub) missesGroups(w *Replconf) bool {
	return !w.copy.WithoutKeys && h.router.View().ForwardsToGroups()
}

// later returns a refusal after which a replica of Redis keeps its position, and asks again.
func later(reason error) string { return "NOMASTERLINK " + reason.Error() + "; try again" }

// lasting returns a refusal that needs an operator. After any other code Redis falls back from PSYNC to SYNC at once, and
// if that succeeds, it never learns an offset.
func (r Request) lasting(reason string) string {
	if r.Partial {
		return "NOMASTERLINK " + reason
	}
	return "ERR " + reason
}

// Attach prepares the answer to a request. After an empty refusal the caller must call
// [Link.Send]. Attach may send line breaks meanwhile, which replicas skip.
func (h *Hub) Attach(c Conn, w Replconf, req Request) (l *Link, refusal string) {
	if !req.Partial && w.knowsIDs && w.port != 0 { // a fallback after an error such as NOPERM
		return nil, "ERR a replica that knows PSYNC would have no offset after SYNC: fix the error of its PSYNC"
	}
	if h.missesGroups(&w) {
		return nil, req.lasting(errOneGroup.Error())
	}
	refusal = h.catchUp(c, &w)
	if refusal != "" {
		return nil, refusal
	}
	l = &Link{hub: h, conn: c, replconf: w, request: req, grown: make(chan struct{}, 1)}
	l.ended, l.end = context.WithCancelCause(context.Background())
	var image *kv.Image
	var err error
	if stopped := h.node.DoBetweenCommands(func(r *replica.Replica) { image, err = l.join(node.StoreOf(r)) }); stopped != nil {
		h.remove(l)
		return nil, later(stopped)
	}
	if err != nil {
		return nil, later(err)
	}
	if image == nil {
		l.forgetRefusal()
		h.Continued.Add(1)
		return l, ""
	}
	refusal = l.prepareCopy(image)
	if refusal != "" {
		image.Close()
		l.close()
		return nil, refusal
	}
	h.FullCopies.Add(1)
	if req.From != (backlog.Position{}) {
		h.NotContinued.Add(1)
	}
	return l, ""
}

// catchUp makes sure that the replica misses no acknowledged write. It turns the feed on if the
// replica wants it.
func (h *Hub) catchUp(c Conn, w *Replconf) (refusal string) {
	switch {
	case w.copyOnly && !c.CatchUp(h.node.Options().Replica.RequestTimeout):
		return later(errors.New("this member cannot confirm that it has all writes, as the leader can"))
	case w.copyOnly:
	case h.router.View().Stateless:
		return later(errors.New("this member copies the state of its group"))
	default:
		if err := h.renewAndApply(); err != nil {
			return later(err)
		}
	}
	return ""
}

// join adds the link to the hub, on the event loop. It returns an image unless the replica continues.
func (l *Link) join(s *kv.Store) (image *kv.Image, err error) {
	if s.Source().Copies.Awaited {
		return nil, upstream.ErrAwaited
	}
	l.replconf.settle(s.Dialect(), s.ReplicaModules(), s.Switchover().Phase != switchover.None)
	continues := false
	if !l.replconf.copyOnly {
		move := s.Switchover()
		if move.Phase.Follows() && l.replconf.port != 0 {
			// The server may be the source, whose data a copy of the group must never replace.
			return nil, errors.New("the group takes no replicas before diskvctl migrate switch has ended")
		}
		l.request.From = move.Translate(l.request.From)
		b := s.Feed()
		if b == nil {
			return nil, errors.New("the replication stream has just ended")
		}
		l.cursor, continues = b.Seek(l.request.From)
		continues = continues && l.obstacleAfter(b, l.request.From.Offset) == nil
		if !continues {
			l.cursor, _ = b.Seek(b.End())
		}
		l.backlog, l.start = b, backlog.Position{ID: b.End().ID, Offset: l.cursor.Offset()}
		l.sent.Store(l.start.Offset)
		l.available.Store(b.End().Offset)
	}
	if continues {
		l.acknowledged.Store(l.start.Offset)
		l.phase.Store(online)
	} else {
		if l.hub.copying.Load() >= maxCopies {
			return nil, fmt.Errorf("this member already sends %d full copies", maxCopies)
		}
		l.hub.copying.Add(1)
		image, l.copyHold = s.Image(), l.hold()
	}
	l.hub.add(l)
	return image, nil
}

// obstacleAfter names the commands after an offset that the replica could not execute. It is nil without any.
func (l *Link) obstacleAfter(b *backlog.Backlog, offset int64) error {
	use, found := b.UseAfter(l.replconf.lacks(), offset)
	if !found {
		return nil
	}
	if use.Feature == rdb.RedisEdits && l.replconf.copy.Dialect.IsValkey() {
		return fmt.Errorf("%s has another meaning in Valkey, so each such edit costs the replica a full copy: name its release with CONFIG SET rdb-dialect", use.By)
	}
	if use.Feature&rdb.OfModules != 0 {
		return rdb.ModuleError{By: use.By, Feature: use.Feature}
	}
	return fmt.Errorf("%s cannot go to the dialect %v, which lacks %v: %s", use.By, l.replconf.copy.Dialect, use.Feature, dialectAdvice)
}

const dialectAdvice = "do without that, or use a server that has it; if the replica has it, name its dialect with CONFIG SET rdb-dialect"

// prepareCopy checks and measures the full copy. A refusal precedes the first byte, so the
// replica keeps its data.
func (l *Link) prepareCopy(image *kv.Image) (refusal string) {
	options, guessFailed := l.replconf.copy, l.hub.guesses.failed(l.address())
	if guessFailed && l.replconf.triesBoth {
		options.Absent &^= rdb.LongBackSizes
	}
	var err error
	l.copy, err = image.RDB(options)
	switch {
	case errors.As(err, new(rdb.ModuleError)):
		refusal = err.Error()
	case err != nil:
		refusal = err.Error() + ": " + dialectAdvice
	case !l.guessesRelease() || l.replconf.triesBoth:
	case guessFailed:
		refusal = wrongGuess
	}
	if refusal != "" {
		l.recordRefusal(refusal)
		return l.request.lasting(refusal)
	}
	l.forgetRefusal()
	if l.copy.AwaitsIndexes && !l.replconf.copyOnly {
		if _, err := l.hub.renew(indexdef.RepeatSeed); err != nil {
			return later(fmt.Errorf("the group cannot repeat its indexes: %w", err))
		}
	}
	shown := time.Now()
	l.copyBytes, err = l.copy.Size(func() error {
		if err := context.Cause(l.ended); err != nil || time.Since(shown) < time.Second {
			return err
		}
		shown = time.Now()
		_, err := l.Write([]byte("\n"))
		return err
	})
	if err != nil {
		return later(err)
	}
	return ""
}

// parse returns the value of a reply of the store.
func parse(reply []byte) resp.Value {
	v, _ := resp.NewReplyReader(bytes.NewReader(reply), resp.ReplyOptions{}).ReadReply() // the store has encoded it
	return v
}
