package route

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/sys/host"
	"diskv/internal/sys/names"
	"diskv/server/node"
	"diskv/server/transport"
)

// outbound sends commands to other nodes as their client. It keeps connections for
// later commands to the same address. It never repeats a command with an unknown
// outcome; a caller may do so if that is safe.
type outbound struct {
	maxReply int64
	maxElems int                                                                     // of a reply; 0: the default of the reader
	present  func(ctx context.Context, conn net.Conn, addr string) (net.Conn, error) // see Router.present
	silence  time.Duration                                                           // longest silence of a node that owes a reply; 0: unlimited
	deafness time.Duration                                                           // see dial
	maxIdle  int                                                                     // most idle connections to one address
	greeting [][][]byte                                                              // first commands on each connection
	// admit checks the other end of a connection before each use; see [identities]. nil admits all.
	admit func(ctx context.Context, l *link) error

	mu     sync.Mutex
	open   map[*link]struct{}   // all connections
	idle   map[string][]*link   // unused connections by address, the oldest first
	good   map[string]string    // the address that last answered, by list of servers
	failed map[string]time.Time // the last query without an answer, by address
	closed bool
}

// link is a connection to a node, for one command at a time.
type link struct {
	addr    string
	conn    net.Conn
	untrack func() // see [names.Cache.Track]
	in      *resp.ReplyReader
	silence time.Duration   // see outbound
	used    time.Time       // end of its last command
	ctx     context.Context //nolint:containedctx // of the current command
	waits   func() bool     // set during a long reply; see readPatiently
	proven  *identity       // of the other end; nil: none, or one that may still change
}

// Read renews the deadline for each piece of a reply. So a large reply may arrive
// slowly, and a dead node is still detected.
func (l *link) Read(b []byte) (int, error) {
	if l.waits != nil {
		return l.readPatiently(b)
	}
	if l.silence > 0 {
		if err := l.conn.SetReadDeadline(time.Now().Add(l.silence)); err != nil {
			return 0, err
		}
		if l.ctx.Err() != nil { // the deadline of ctx may have passed before this one was set
			return 0, context.Cause(l.ctx)
		}
	}
	return l.conn.Read(b)
}

const (
	// maxIdleLinks is the default of outbound.maxIdle.
	maxIdleLinks = 4
	// maxIdleTime is the time after which an unused connection closes. It takes the place
	// of a client at the other node.
	maxIdleTime = 5 * time.Second
	// maxDeafness is the default of outbound.deafness.
	maxDeafness = 5 * time.Second
	// dialTimeout limits the time in which a node must accept a connection.
	dialTimeout = time.Second
	// maxHops is the maximum number of MOVED redirects that a command follows.
	maxHops = 3
)

func newOutbound(maxReply int64) *outbound {
	return &outbound{
		maxReply: maxReply, present: transport.Credentials{}.Present, maxIdle: maxIdleLinks, deafness: maxDeafness,
		open: make(map[*link]struct{}), idle: make(map[string][]*link), good: make(map[string]string), failed: make(map[string]time.Time),
	}
}

// link returns an unused connection, or a new one.
func (o *outbound) link(ctx context.Context, addr string) (*link, error) {
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return nil, node.ErrStopped
	}
	if n := len(o.idle[addr]); n > 0 {
		l := o.idle[addr][n-1]
		o.idle[addr] = o.idle[addr][:n-1]
		o.mu.Unlock()
		return l, nil
	}
	o.mu.Unlock()
	conn, err := o.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	untrack := names.Shared().Track(addr, conn)
	conn, err = o.present(ctx, conn, addr)
	if err != nil {
		untrack()
		return nil, err
	}
	l := &link{addr: addr, conn: conn, untrack: untrack, silence: o.silence}
	l.in = resp.NewReplyReader(l, resp.ReplyOptions{MaxReply: o.maxReply, MaxElems: o.maxElems})
	o.mu.Lock()
	o.open[l] = struct{}{}
	stopped := o.closed
	o.mu.Unlock()
	if stopped {
		o.drop(l)
		return nil, node.ErrStopped
	}
	if err := o.greet(ctx, l); err != nil {
		o.drop(l)
		if ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, fmt.Errorf("%s does not answer: %w", addr, err)
		}
		return nil, fmt.Errorf("%s does not speak diskv: %w", addr, err)
	}
	return l, nil
}

// greet sends the greeting.
func (o *outbound) greet(ctx context.Context, l *link) error {
	for _, args := range o.greeting {
		v, err := l.roundTrip(ctx, [][]byte{resp.AppendCommand(nil, args...)})
		if err == nil {
			err = v[0].Err()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dial connects to a node. A node may take any time for a reply, but its machine must
// acknowledge bytes and probes within deafness. By default TCP waits for many minutes.
func (o *outbound) dial(ctx context.Context, addr string) (net.Conn, error) {
	network, address, err := transport.ParseAddress(addr)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	if network == "tcp" {
		dialer.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: o.deafness / 2, Interval: time.Second}
		dialer.Control = func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(fd uintptr) { host.LimitSilence(fd, o.deafness) })
		}
	}
	return names.Shared().Dial(ctx, &dialer, network, address)
}

// closeIdle closes the connections that were last used before a time.
func (o *outbound) closeIdle(before time.Time) {
	var old []*link
	o.mu.Lock()
	for addr, links := range o.idle {
		n, _ := slices.BinarySearchFunc(links, before, func(l *link, t time.Time) int { return l.used.Compare(t) })
		old = append(old, links[:n]...)
		o.idle[addr] = slices.Delete(links, 0, n)
		if n == len(links) {
			delete(o.idle, addr)
		}
	}
	o.mu.Unlock()
	for _, l := range old {
		o.drop(l)
	}
}

// put keeps a connection for later commands.
func (o *outbound) put(addr string, l *link) {
	o.mu.Lock()
	keep := !o.closed && len(o.idle[addr]) < o.maxIdle
	if keep {
		l.used = time.Now()
		o.idle[addr] = append(o.idle[addr], l)
	}
	o.mu.Unlock()
	if !keep {
		o.drop(l)
	}
}

// drop closes a connection.
func (o *outbound) drop(l *link) {
	o.mu.Lock()
	delete(o.open, l)
	o.mu.Unlock()
	l.untrack()
	_ = l.conn.Close()
}

// abandon closes the connections to an address. Current calls there fail.
func (o *outbound) abandon(addr string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for l := range o.open {
		if l.addr == addr {
			_ = l.conn.Close()
		}
	}
}

// close closes all connections. Current calls fail.
func (o *outbound) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	for l := range o.open {
		l.untrack()
		_ = l.conn.Close()
	}
	o.idle = nil
}

// call sends one command to an address and returns the reply, which may be an error
// reply. After an error of call, the outcome of the command is unknown. Only errNotSent
// means that the command was not sent.
func (o *outbound) call(ctx context.Context, addr string, args [][]byte) (resp.Value, error) {
	replies, err := o.exchange(ctx, addr, [][]byte{resp.AppendCommand(nil, args...)})
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], nil
}

// exchange is like call for several encoded commands that are sent together. With an
// error it also returns the replies that have arrived.
func (o *outbound) exchange(ctx context.Context, addr string, cmds [][]byte) ([]resp.Value, error) {
	replies, _, err := o.exchangeInParts(ctx, addr, cmds, make([]passage, len(cmds)))
	return replies, err
}

// exchangeInParts is exchange, with a way for each reply. It
// returns at the first long reply. The caller must close that reply.
func (o *outbound) exchangeInParts(ctx context.Context, addr string, cmds [][]byte, ways []passage) ([]resp.Value, *LongReply, error) {
	l, err := o.liveLink(ctx, addr)
	if err != nil {
		return nil, nil, err
	}
	return o.exchangeOn(ctx, l, cmds, ways)
}

// exchangeOn is exchangeInParts on a given link. Without commands, it reads the replies that the link still owes.
func (o *outbound) exchangeOn(ctx context.Context, l *link, cmds [][]byte, ways []passage) ([]resp.Value, *LongReply, error) {
	addr := l.addr
	replies, long, err := l.roundTripInParts(ctx, cmds, ways)
	switch stopped := slices.ContainsFunc(replies, verdict.StopsWrites.HasValue); {
	case err != nil:
		o.drop(l)
		return replies, nil, fmt.Errorf("%s: %w", addr, err)
	case long != nil:
		long.links = o
		long.later = ways[len(replies)+1:]
		long.reusable = !stopped && len(long.later) == 0
	case len(o.greeting) > 0 && slices.ContainsFunc(replies, verdict.EndsLink.HasValue):
		o.drop(l)
	case stopped:
		if err := o.greet(ctx, l); err != nil {
			o.drop(l)
		} else {
			o.put(addr, l)
		}
	default:
		o.put(addr, l)
	}
	return replies, long, nil
}

// liveLink is like link, but skips connections that the other side closed while they were idle, and
// fails if the other side is not admitted.
func (o *outbound) liveLink(ctx context.Context, addr string) (*link, error) {
	for {
		l, err := o.link(ctx, addr)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errNotSent, err)
		}
		if l.in.Buffered() > 0 || l.dead() {
			o.drop(l)
			continue
		}
		if o.admit != nil {
			if err := o.admit(ctx, l); err != nil {
				o.drop(l)
				return nil, fmt.Errorf("%w: %w", errNotSent, err)
			}
		}
		return l, nil
	}
}

// errNotSent marks the error of a command that was not sent.
var errNotSent = errors.New("cannot be reached")

// errOutOfStep ends a link on which replies no longer match their commands.
var errOutOfStep = errors.New("the member has sent bytes that answer no command")

// roundTrip sends commands and reads their replies. After an error, or after the end of
// ctx, the connection is unusable.
func (l *link) roundTrip(ctx context.Context, cmds [][]byte) ([]resp.Value, error) {
	replies, _, err := l.roundTripInParts(ctx, cmds, make([]passage, len(cmds)))
	return replies, err
}

// roundTripInParts is roundTrip for [outbound.exchangeInParts].
func (l *link) roundTripInParts(ctx context.Context, cmds [][]byte, ways []passage) (replies []resp.Value, long *LongReply, err error) {
	l.ctx = ctx
	if err := l.conn.SetDeadline(time.Time{}); err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = l.conn.SetDeadline(time.Now()) })
	defer stop()
	buffers := net.Buffers(slices.Clone(cmds))
	if transport.IsEncrypted(l.conn) && len(cmds) > 1 {
		buffers = net.Buffers{slices.Concat(cmds...)} // otherwise each command takes a system call
	}
	// A member that refuses the start of a long pipeline closes the link. Only its replies tell that it has executed no later write.
	_, unsent := buffers.WriteTo(l.conn)
	if unsent != nil && ctx.Err() != nil {
		return nil, nil, unsent
	}
	replies = make([]resp.Value, 0, len(ways))
	for _, way := range ways {
		var v resp.Value
		v, long, err = l.readOrBegin(way)
		if err != nil {
			return replies, nil, cmp.Or(unsent, err)
		}
		if long != nil {
			break
		}
		if v.Kind == resp.KindPush {
			return replies, nil, errOutOfStep
		}
		replies = append(replies, v)
	}
	if unsent != nil {
		return replies, nil, unsent
	}
	if long == nil && l.in.Buffered() > 0 {
		return nil, nil, errOutOfStep // any of the replies may belong to an earlier command
	}
	if !stop() {
		return replies, nil, context.Cause(ctx) // the deadline may be set at any moment
	}
	return replies, long, nil
}

// dead reports whether the other side has closed an unused connection, or has sent
// unexpected bytes.
func (l *link) dead() bool {
	raw := host.SocketOf(transport.Socket(l.conn))
	return raw == nil || !errors.Is(raw.Peek(), syscall.EAGAIN)
}

// ask sends a query to a group. Any member may answer it, and it is safe to repeat. ask
// tries one member after the other, and follows MOVED, until a member answers.
// Otherwise it returns the last refusal. It asks no member twice.
func (o *outbound) ask(ctx context.Context, servers []string, args [][]byte) (resp.Value, error) {
	group := strings.Join(servers, ",")
	o.mu.Lock()
	first, queue := o.good[group], slices.Clone(servers)
	slices.SortStableFunc(queue, func(a, b string) int { return o.failed[a].Compare(o.failed[b]) })
	o.mu.Unlock()
	if first != "" {
		queue = slices.Insert(queue, 0, first)
	}
	asked := make(map[string]bool)
	var refusal resp.Value
	err := errors.New("no address is known")
	for hops := 0; len(queue) > 0; {
		addr := queue[0]
		queue = queue[1:]
		if asked[addr] {
			continue
		}
		asked[addr] = true
		v, failure := o.call(ctx, addr, args)
		if failure != nil {
			o.forget(group, addr)
			if refusal.Kind == 0 {
				err = failure
			}
			if ctx.Err() != nil { // the others are not to blame
				break
			}
			continue
		}
		var reply resp.ErrorReply
		if !errors.As(v.Err(), &reply) {
			o.remember(group, addr)
			return v, nil
		}
		to, moved := movedTo(reply)
		if moved && hops < maxHops {
			hops++
			queue = slices.Insert(queue, 0, to)
		}
		if !moved || refusal.Kind == 0 { // another refusal says more than MOVED
			refusal, err = v, nil
		}
	}
	return refusal, err
}

// remember makes the next query to a group begin at this address.
func (o *outbound) remember(group, addr string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.good[group] = addr
	delete(o.failed, addr)
}

// forget makes the next query to a group begin elsewhere, because this address did not
// answer. It comes last from now on: a member that hangs takes all the time of a query.
func (o *outbound) forget(group, addr string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.failed[addr] = time.Now()
	if o.good[group] == addr {
		delete(o.good, group)
	}
}

// movedTo returns the address in a MOVED error.
func movedTo(reply resp.ErrorReply) (string, bool) {
	words := strings.Fields(string(reply))
	if len(words) != 3 || words[0] != "MOVED" || words[2] == "" {
		return "", false
	}
	return words[2], true
}
