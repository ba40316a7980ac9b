package process

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/paxos"
	"diskv/server/transport"
)

// proxies is a network with a proxy in front of every member. The seed and the order of the
// connections determine its faults.
type proxies struct {
	seed                   uint64
	requestLoss, replyLoss float64 // probabilities on RESP connections

	links      map[[2]int]*link // by the ids of sender and receiver
	streams    atomic.Uint64    // number of random sources
	successors sync.Map         // of former members
	open       context.Context  // ends at close
	stop       context.CancelFunc
	running    sync.WaitGroup
}

func (p *proxies) attach(members []*Member) (public []string, _ error) {
	p.open, p.stop = context.WithCancel(context.Background())
	p.links = make(map[[2]int]*link)
	for from := range p.places() {
		for to := range p.places() {
			p.links[[2]int{from, to}] = newLink()
		}
	}
	for _, m := range members {
		addr, err := p.extend(m)
		if err != nil {
			return nil, err
		}
		public = append(public, addr)
	}
	return public, nil
}

func (p *proxies) extend(m *Member) (string, error) {
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	closeWith(p.open, l)
	p.running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			p.running.Go(func() { p.forward(p.open, c, m) })
		}
	})
	return l.Addr().String(), nil
}

func (*proxies) places() int { return paxos.MaxReplicas }

func closeWith(ctx context.Context, c io.Closer) { context.AfterFunc(ctx, func() { _ = c.Close() }) }

func (p *proxies) set(from, to int, c Condition) error {
	p.links[[2]int{from, to}].set(c)
	return nil
}

func (p *proxies) close() {
	p.stop()
	p.running.Wait()
}

func (p *proxies) random() *rand.Rand { return rand.New(rand.NewPCG(p.seed, p.streams.Add(1))) }

// heir returns the last successor of a member, or the member itself.
func (p *proxies) heir(m *Member) *Member {
	if next, ok := p.successors.Load(m); ok {
		return p.heir(next.(*Member))
	}
	return m
}

// forward connects a caller with a member until the member hangs up or either connection breaks.
// Clients of a former member reach its successor, as through a load balancer.
func (p *proxies) forward(ctx context.Context, caller net.Conn, m *Member) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	closeWith(ctx, caller)
	heir := p.heir(m)
	member, err := dial(heir.Addr)
	if err != nil {
		return
	}
	closeWith(ctx, member)
	in := bufio.NewReader(caller)
	switch first, err := in.Peek(1); {
	case err != nil, transport.IsPeer(first[0]) && heir != m:
	case transport.IsPeer(first[0]):
		hello, raw, err := transport.ReadHello(in)
		from, to := int(hello.From), int(hello.To)
		out, back := p.links[[2]int{from, to}], p.links[[2]int{to, from}]
		if err != nil || out == nil || !out.accepts(ctx) || !back.accepts(ctx) {
			return
		}
		if _, err := member.Write(raw); err != nil {
			return
		}
		p.running.Go(func() {
			defer hangUp()
			back.forward(ctx, caller, bufio.NewReader(member), p.random())
		})
		out.forward(ctx, member, in, p.random())
	case p.requestLoss > 0:
		p.forwardCommands(caller, in, member)
	default:
		p.running.Go(func() {
			defer hangUp()
			_, _ = io.Copy(caller, member)
		})
		if _, err := in.WriteTo(member); err == nil { // the caller may still read
			closeWrite(member)
			<-ctx.Done()
		}
	}
}

// forwardCommands forwards one command and its reply at a time. It returns at the first
// loss, so that the client sees a closed connection.
func (p *proxies) forwardCommands(caller io.Writer, in io.Reader, member net.Conn) {
	var raw bytes.Buffer
	commands := resp.NewCommandReader(in, resp.Options{})
	replies := resp.NewReplyReader(io.TeeReader(member, &raw), resp.ReplyOptions{})
	for random := p.random(); ; {
		args, err := commands.ReadCommand()
		if err != nil || random.Float64() < p.requestLoss {
			return
		}
		if _, err := member.Write(resp.AppendCommand(nil, args...)); err != nil {
			return
		}
		v, err := replies.ReadReply()
		for err == nil && v.Kind == resp.KindPush {
			v, err = replies.ReadReply()
		}
		if err != nil || random.Float64() < p.replyLoss {
			return
		}
		if _, err := caller.Write(raw.Next(raw.Len() - replies.Buffered())); err != nil {
			return
		}
	}
}
