package route

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/internal/movewait"
	"diskv/server/node"
)

// Forward has other members execute commands in order, and yields their replies. A client may
// repeat all commands after a refusal that invites a retry, so no later one is sent.
func (rt *Router) Forward(commands []*kv.Prepared, yield func(i int, reply resp.Value)) {
	rt.ForwardInParts(commands, nil, yield)
}

// ForwardInParts is Forward, but passes long replies to relay, unless that is nil.
func (rt *Router) ForwardInParts(commands []*kv.Prepared, relay func(i int, reply *LongReply), yield func(i int, reply resp.Value)) {
	rt.ForwardPipelined(commands, false, new(movewait.Budget), relay, yield)
}

// ForwardPipelined is ForwardInParts for a part of a pipeline, which may have waited for shards already. fresh means a single write
// in a session of its client, which has sent no other copy and no later write. It may then have a trial.
func (rt *Router) ForwardPipelined(commands []*kv.Prepared, fresh bool, waits *movewait.Budget, relay func(i int, reply *LongReply), yield func(i int, reply resp.Value)) {
	cmds := make([]forwardedCommand, len(commands))
	for i, p := range commands {
		cmds[i] = forwardedCommand{Prepared: p, fresh: fresh}
	}
	d := delivery{router: rt, relays: relay != nil, waits: waits}
	for done := 0; done < len(cmds); {
		d.progress()
		replies := d.next(cmds[done:])
		if d.metMove {
			waits.Spend(d.begun)
		}
		replies = d.halt(cmds[done:], replies)
		for i, v := range replies {
			yield(done, v)
			cmds[done], replies[i] = forwardedCommand{}, resp.Value{}
			done++
		}
		if d.long != nil && done < len(cmds) {
			relay(done, d.long)
			if answered := d.endLong(cmds[done:]); answered {
				cmds[done] = forwardedCommand{}
				done++
			}
		}
		d.long.close()
		d.long = nil
	}
}

// halt extends the first answers of commands to all of them, if one invites a retry. Such an
// answer loses its code if a later write may have been executed.
func (d *delivery) halt(cmds []forwardedCommand, answers []resp.Value) []resp.Value {
	lastRun := -1
	for i := range cmds {
		if cmds[i].unsure || cmds[i].sent || cmds[i].Write && i < len(answers) && verdict.Of(answers[i]) != verdict.Again {
			lastRun = i
		}
	}
	for i, v := range answers {
		switch {
		case verdict.Of(v) != verdict.Again:
		case i < lastRun:
			answers[i] = WithoutRetry(v)
		default:
			d.release(cmds)
			return append(answers, slices.Repeat([]resp.Value{v}, len(cmds)-len(answers))...)
		}
	}
	return answers
}

// WithoutRetry returns a reply that makes no library repeat a pipeline.
func WithoutRetry(v resp.Value) resp.Value {
	if verdict.InvitesRetry(verdict.CodeOf(v.Err())) {
		return errorValue(fmt.Sprintf(verdict.BeforeWriteFormat, v.Str))
	}
	return v
}

// forwardedCommand is a command on its way to the member that executes it.
type forwardedCommand struct {
	*kv.Prepared

	session *onceSession // of a write; nil: none yet
	encoded []byte       // wire form; nil: not encoded yet
	mark    string       // of that form
	fresh   bool         // only this member sends copies under its client's session
	unsure  bool         // the group may have executed a copy
	sent    bool         // the same for a write whose reply is long, or waits behind a long one
}

// passage returns the way of the reply, if long ones are relayed.
func (f *forwardedCommand) passage() passage {
	switch {
	case !f.Write:
		return longRead
	case f.Values > 0:
		return longWrite
	}
	return asValue
}

// movesCursor reports a read that must not be repeated, because it would then skip a page. It travels alone.
func (f *forwardedCommand) movesCursor() bool { return f.Spec != nil && f.Spec.Name == "ft.cursor" }

// newForwardLinks returns the connections for forwarded commands. They begin with
// DISKV.FORWARDED. So a wrong member answers MOVED instead of forwarding the command in
// circles.
func newForwardLinks(name string) *outbound {
	o := newOutbound(resp.DefaultMaxReply)
	o.greeting = [][][]byte{{[]byte("HELLO"), []byte("3"), []byte("SETNAME"), []byte(name)}, {[]byte("DISKV.FORWARDED")}}
	o.maxIdle = maxIdleForwardLinks
	return o
}

// parsedValueMemory is the part of --max-memory that allows one value in a reply that is
// not relayed in parts. It is several times the size of a parsed value.
const parsedValueMemory = 1 << 10

// maxIdleForwardLinks is the maximum number of idle connections to one member. Each
// client with a forwarded command uses one.
const maxIdleForwardLinks = 512

// delivery sends the commands of one client to the members that execute them. During a
// change of leaders it waits for the next leader and repeats unanswered commands.
//
// Invariants:
//  1. The group executes a write once, because every copy has the same session and number.
//  2. Commands are answered in order, and none is sent again after its final answer.
//  3. An error states that the command was executed, was not executed, or has an unknown outcome.
type delivery struct {
	router *Router
	begun  time.Time     // of the wait for the next answer
	until  time.Time     // deadline; every answer extends it
	pause  time.Duration // before the next attempt
	hint   string        // address in the last MOVED
	hops   int           // hints followed without a pause
	last   string        // failure of the last attempt

	waits   *movewait.Budget // of the client's pipeline; nil: the command has its own
	metMove bool             // the wait for the next answer has been one for a shard

	relays  bool       // commands may get a long reply
	long    *LongReply // of the command after the last answers; nil: none
	open    *LongReply // a finished one, whose link has the next replies; nil: none
	repeats int        // of long replies that broke off
	singly  bool       // reads leave one by one, because a long reply cuts off the later ones
}

const (
	firstPause = 2 * time.Millisecond
	maxPause   = 100 * time.Millisecond
)

// progress extends the deadline. A member may take one request timeout to report an
// unknown outcome, and the next leader may take another.
func (d *delivery) progress() {
	d.begun = time.Now()
	d.until = d.begun.Add(2 * d.router.opts.Replica.RequestTimeout)
	d.pause, d.hops = firstPause, 0
	d.metMove = false
}

// outwaited reports whether the time for a moving shard is over. The other member waits again in each attempt. If
// the deadline cut one short, its writes would have an unknown result, and the later writes of their pipeline would overtake them.
func (d *delivery) outwaited() bool {
	return time.Since(d.begun) > d.waits.Left(d.begun)-shardWait || time.Until(d.until) < 2*shardWait
}

// isLongRead reports whether a reply sends the read of a proxy back. Only that proxy can repeat it.
func isLongRead(v resp.Value) bool {
	return v.Kind == resp.KindError && string(v.Str) == verdict.LongRead
}

// next returns the final answers of at least the first command, or begins its long reply.
func (d *delivery) next(cmds []forwardedCommand) []resp.Value {
	if d.open != nil {
		if answers := d.resume(cmds); len(answers) > 0 || d.long != nil {
			d.release(cmds[:len(answers)])
			return answers
		}
	}
	for {
		view := d.router.View()
		addr, n, refusal := d.destination(cmds)
		if refusal != "" {
			d.release(cmds[:1])
			if cmds[0].unsure {
				return []resp.Value{unknownResult(refusal)}
			}
			return []resp.Value{errorValue(refusal)}
		}
		if addr != "" {
			if answers := d.attempt(addr, cmds[:n]); len(answers) > 0 || d.long != nil {
				d.release(cmds[:len(answers)])
				return answers
			}
		}
		if d.hint != "" && d.hops < maxHops {
			d.hops++
			continue
		}
		if !d.wait(view) {
			d.release(cmds)
			return d.giveUp(cmds)
		}
	}
}

// destination returns the address for the first command, and the number of commands
// that go there together. Without an address, the caller must ask again soon. A refusal
// is final.
func (d *delivery) destination(cmds []forwardedCommand) (addr string, n int, refusal string) {
	first := d.router.Await(cmds[0].Prepared)
	view := d.router.View()
	for n = 1; n < len(cmds) && d.together(&cmds[n-1], &cmds[n]) && view.Locate(cmds[n].Prepared) == first; n++ {
	}
	hint := d.hint
	d.hint = ""
	d.metMove = d.metMove || first.Arriving
	switch {
	case hint != "":
		return hint, n, ""
	case first.Arriving && !cmds[0].unsure && d.outwaited():
		return "", n, first.Refusal
	case first.Soon:
		d.last = first.Refusal
		return "", n, ""
	case first.Here:
		return d.router.Addr(), n, "" // this member leads now, and connects to itself
	default:
		return first.Addr, n, first.Refusal
	}
}

// together reports whether a command may leave before the one before it has its answer.
// A write waits for a read, because a repetition of the read would see the write. A
// command without keys follows no redirect of a key, which may lead to another group.
// On a low disk a write travels alone, so that it needs no space if it changes nothing.
func (d *delivery) together(before, cmd *forwardedCommand) bool {
	if before.movesCursor() || cmd.movesCursor() || before.Write && d.lowDisk() {
		return false
	}
	return (before.Write || !cmd.Write && !d.singly) && (d.hint == "" || cmd.Keyed)
}

func (d *delivery) lowDisk() bool {
	_, low := d.router.node.LowDisk()
	return low
}

// wait waits for the pause before the next attempt, or for a change of the leader. It
// returns false after the deadline.
func (d *delivery) wait(view *View) bool {
	timer := time.NewTimer(min(d.pause, time.Until(d.until)))
	defer timer.Stop()
	d.pause, d.hops = min(2*d.pause, maxPause), 0
	select {
	case <-view.changed:
	case <-timer.C:
	case <-d.router.node.Done():
		d.last = node.ErrStopped.Error()
		return false
	}
	return time.Now().Before(d.until)
}

// notExecuted begins the error for a command that no leader has taken. The last refusal of a member may begin with it too.
const notExecuted = "CLUSTERDOWN the command was not executed: "

// giveUp answers commands that got no answer in time.
func (d *delivery) giveUp(cmds []forwardedCommand) []resp.Value {
	answers := make([]resp.Value, len(cmds))
	for i := range cmds {
		if cmds[i].unsure {
			answers[i] = unknownResult(d.last)
		} else {
			answers[i] = errorValue(notExecuted + strings.TrimPrefix(d.last, notExecuted))
		}
	}
	return answers
}

func unknownResult(why string) resp.Value {
	return errorValue("UNKNOWNRESULT the command was forwarded and may have been executed, or may yet be: " + why)
}

func errorValue(text string) resp.Value { return resp.Value{Kind: resp.KindError, Str: []byte(text)} }

// attempt sends commands to a member and returns the final answers of the first ones.
func (d *delivery) attempt(addr string, cmds []forwardedCommand) []resp.Value {
	ctx, cancel := d.attemptContext(addr)
	defer cancel()
	cmds, err := d.number(ctx, addr, cmds)
	if err != nil {
		d.last = err.Error()
		return nil
	}
	encoded, ways := make([][]byte, len(cmds)), make([]passage, len(cmds))
	for i := range cmds {
		encoded[i] = cmds[i].encoded
		if d.relays {
			ways[i] = cmds[i].passage()
		}
	}
	replies, long, err := d.router.forwardLinks.exchangeInParts(ctx, addr, encoded, ways)
	return d.review(addr, cmds, replies, long, err)
}

// review returns the final answers among the results of an exchange.
func (d *delivery) review(addr string, cmds []forwardedCommand, replies []resp.Value, long *LongReply, err error) []resp.Value {
	if err != nil {
		d.last = err.Error()
	}
	if err != nil && !errors.Is(err, errNotSent) && cmds[0].movesCursor() {
		return []resp.Value{errorValue("ERR a page of the cursor may be lost; repeat FT.AGGREGATE: " + d.last)}
	}
	unread := errors.Is(err, errNotSent) || long == nil && slices.ContainsFunc(replies, verdict.EndsWrites.HasValue)
	// executed reports whether this attempt may have executed a write.
	executed := func(i int) bool {
		if i >= len(replies) {
			return cmds[i].Write && !unread
		}
		is := verdict.Of(replies[i])
		return cmds[i].Write && (is == verdict.Decided || is == verdict.Unknown) && !cmds[i].losesSession(replies[i])
	}
	lastWrite := len(cmds) - 1
	for lastWrite > 0 && !executed(lastWrite) {
		lastWrite--
	}
	answers := make([]resp.Value, 0, len(replies))
	for i := range replies {
		answer, final := d.judge(&cmds[i], replies[i], i < lastWrite)
		if !final {
			break
		}
		answers = append(answers, answer)
	}
	d.adopt(long, len(answers) == len(replies))
	if limit := new(resp.LimitError); errors.As(err, &limit) && len(answers) == len(replies) {
		answers = append(answers, errorValue(fmt.Sprintf(verdict.ReplyNotPassedOnFormat, addr, limit)))
	}
	for i := range cmds {
		open := i >= len(answers) && executed(i)
		cmds[i].sent = open && d.long != nil
		cmds[i].unsure = cmds[i].unsure || open && d.long == nil
	}
	return answers
}

// judge reports whether a reply is the final answer to a command. overtaken means that a
// later write may have been executed. A repetition of a refused write would then swap the two.
func (d *delivery) judge(cmd *forwardedCommand, v resp.Value, overtaken bool) (answer resp.Value, final bool) {
	d.last = string(v.Str)
	if cmd.losesSession(v) {
		*cmd.session, cmd.encoded = onceSession{}, nil
		if cmd.unsure {
			return unknownResult(d.last), true
		}
		return errorValue("TRYAGAIN the command was not executed: " + d.last), overtaken
	}
	switch verdict.Of(v) {
	case verdict.Decided:
		if cmd.unsure && verdict.PrecedesLog(v) {
			return unknownResult(d.last), true
		}
		return v, true
	case verdict.Refused:
		if cmd.unsure && overtaken {
			return unknownResult(d.last), true
		}
		return v, !cmd.unsure
	case verdict.Again:
		if isLongRead(v) && cmd.unsure {
			return unknownResult(d.last), true
		}
		d.metMove = d.metMove || verdict.AwaitsShard.HasValue(v)
		// A repetition would only add to an overload.
		return v, !cmd.unsure && (string(v.Str) == verdict.Overloaded || isLongRead(v) || verdict.AwaitsShard.HasValue(v) && d.outwaited())
	case verdict.Elsewhere:
		d.hint, _ = movedTo(resp.ErrorReply(v.Str))
	case verdict.Unknown:
	}
	return resp.Value{}, false
}
