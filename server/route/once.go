package route

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/node"
)

// onceSession is an exactly-once session in which a member forwards writes, one at a time.
type onceSession struct {
	id   kv.SessionID // zero: not started
	born time.Time    // at or before the start of the session, by this member's clock
	seq  uint64       // number of its last write
}

// onceSessions is the pool of a member's sessions. The group keeps the reply to the
// last write of each session until the next write. So the pool also bounds the kept
// replies.
type onceSessions struct {
	room chan struct{} // holds one element for each session in use

	mu   sync.Mutex
	idle []*onceSession // the last one is taken first
}

const (
	// maxOnceSessions is the maximum number of writes that a member forwards at the
	// same time.
	maxOnceSessions = 4096
	// maxSessionAge is the age at which a session takes no further write. The group
	// forgets a session after an hour.
	maxSessionAge = 20 * time.Minute
)

func newOnceSessions() *onceSessions {
	return &onceSessions{room: make(chan struct{}, maxOnceSessions)}
}

// take returns up to n free sessions. With patient it waits for the first one until
// stop is closed. A caller that holds a session must not wait for another.
func (p *onceSessions) take(n int, patient bool, stop <-chan struct{}) []*onceSession {
	free := 0
	if patient {
		select {
		case p.room <- struct{}{}:
			free++
		case <-stop:
		}
	}
	for full := false; free < n && !full; {
		select {
		case p.room <- struct{}{}:
			free++
		default:
			full = true
		}
	}
	taken := make([]*onceSession, 0, free)
	for range free {
		taken = append(taken, p.borrow())
	}
	return taken
}

// borrow returns a free session, without regard to room.
func (p *onceSessions) borrow() *onceSession {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &onceSession{}
	if last := len(p.idle) - 1; last >= 0 {
		s, p.idle[last] = p.idle[last], nil
		p.idle = p.idle[:last]
	}
	if time.Since(s.born) > maxSessionAge {
		*s = onceSession{}
	}
	return s
}

// keep undoes borrow.
func (p *onceSessions) keep(s *onceSession) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}

// put returns a session after the final answer to its write.
func (p *onceSessions) put(s *onceSession) {
	p.keep(s)
	<-p.room
}

// release returns the sessions of commands that will not be sent again.
func (d *delivery) release(cmds []forwardedCommand) {
	for i := range cmds {
		if s := cmds[i].session; s != nil {
			cmds[i].session = nil
			d.router.sessions.put(s)
		}
	}
}

// number gives every write a session and a sequence number, and encodes the commands.
// If sessions run out, it returns only the first commands.
func (d *delivery) number(ctx context.Context, addr string, cmds []forwardedCommand) ([]forwardedCommand, error) {
	missing := 0
	for i := range cmds {
		if cmds[i].lacksSession() {
			missing++
		}
	}
	var sessions []*onceSession
	if missing > 0 {
		sessions = d.router.sessions.take(missing, cmds[0].lacksSession(), d.router.node.Done())
	}
	for i := range cmds {
		if !cmds[i].lacksSession() {
			continue
		}
		if len(sessions) == 0 {
			cmds = cmds[:i]
			break
		}
		cmds[i].session, sessions = sessions[0], sessions[1:]
	}
	if len(cmds) == 0 {
		return nil, node.ErrStopped
	}
	if err := d.begin(ctx, addr, cmds); err != nil {
		return nil, err
	}
	view := d.router.View()
	last := lastFresh(cmds)
	for i := range cmds {
		cmds[i].encode(view, cmds[i].markAt(i, last))
	}
	return cmds, nil
}

// begin starts all new sessions.
func (d *delivery) begin(ctx context.Context, addr string, cmds []forwardedCommand) error {
	var fresh []*onceSession
	for i := range cmds {
		if s := cmds[i].session; s != nil && !s.id.IsValid() {
			fresh = append(fresh, s)
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	born := time.Now()
	ids, err := d.router.forwardLinks.exchange(ctx, addr, slices.Repeat([][]byte{newSession}, len(fresh)))
	for i, v := range ids {
		id, invalid := kv.ParseSessionID(v.Str)
		if invalid != nil {
			d.hint, _ = movedTo(resp.ErrorReply(v.Str))
			return fmt.Errorf("%s begins no session: %s", addr, v.Str)
		}
		*fresh[i] = onceSession{id: id, born: born}
	}
	return err
}

var newSession = resp.AppendCommand(nil, []byte("DISKV.SESSION"))

// lacksSession reports whether the command is a write that still needs a session.
func (f *forwardedCommand) lacksSession() bool {
	return f.Write && f.session == nil && !f.Command.Session.IsValid()
}

// losesSession reports whether a reply rejects this member's session, for example because
// the group has evicted it.
func (f *forwardedCommand) losesSession(reply resp.Value) bool {
	if f.session == nil || reply.Kind != resp.KindError {
		return false
	}
	code := verdict.CodeOf(reply.Err())
	return code == verdict.SessionExpired || code == verdict.StaleSeq || code == verdict.SessionInvalid
}

// encode encodes the command for all attempts with the same mark, which is [Fresh], [First] or nothing.
func (f *forwardedCommand) encode(v *View, mark string) {
	if f.encoded != nil && f.mark == mark {
		return
	}
	p := *f.Prepared
	if s := f.session; s != nil {
		if f.encoded == nil {
			s.seq++
		}
		p.Command.Session = s.id
		p.Command.Seq = s.seq
		p.Command.Owner = kv.OwnedByMembers
	}
	if v.Sharded() && p.Keyed {
		p.Command.UserBorn = 0 // of a command from before the conversion; the users of other groups have other births
	}
	words := p.WordsWithDatabase()
	if c := &p.Command; c.Purpose != 0 || c.UserBorn != 0 {
		words = append([][]byte{[]byte(WithRights), strconv.AppendUint(nil, uint64(c.Purpose), 10), strconv.AppendUint(nil, c.UserBorn, 10)}, words...)
	}
	if user := p.Command.User; user != "" {
		words = append([][]byte{[]byte(AsUser), []byte(user)}, words...)
	}
	if client := p.Command.Client; len(client) > 0 {
		words = append([][]byte{[]byte(ByClient), client}, words...)
	}
	if mark != "" {
		words = append([][]byte{[]byte(mark)}, words...)
	}
	f.encoded = resp.AppendCommand(nil, words...)
	f.mark = mark
}

// isOnlyCopy reports whether the command is a write of which no other copy can run.
func (f *forwardedCommand) isOnlyCopy() bool {
	return f.Write && !f.unsure && (f.session != nil || f.fresh)
}

// lastFresh returns the place of the last write if the other member may try it as a read, and otherwise -1. Its session would not
// remember that. This is safe while no other copy can run, and if no later write travels with it: a repetition would run after that one.
func lastFresh(cmds []forwardedCommand) int {
	last := len(cmds) - 1
	for last > 0 && !cmds[last].Write {
		last--
	}
	if !cmds[last].isOnlyCopy() {
		return -1
	}
	return last
}

// markAt returns the mark of the command at some place. last is the result of lastFresh.
func (f *forwardedCommand) markAt(place, last int) string {
	switch {
	case place == last:
		return Fresh
	case place < last && f.Grows && f.isOnlyCopy():
		return First
	}
	return ""
}

// The prefixes of a forwarded command, in their order.
const (
	// Fresh precedes a write of which no other copy has run, or will run.
	Fresh = "DISKV.FRESH"
	// First takes its place if later writes travel with this one, the last of them with Fresh.
	First = "DISKV.FIRST"
	// ByClient precedes the [kv.Command.Client] of a write.
	ByClient = "DISKV.BY"
	// AsUser and a name precede each command, except that of the default user.
	AsUser = "DISKV.AS"
	// WithRights precedes the purpose of a command and the birth of its user, unless both are 0.
	WithRights = "DISKV.FOR"
)
