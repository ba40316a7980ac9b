package process

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"

	"diskv/internal/resp"
	"diskv/server/transport"
)

// Loss has the probabilities of losses on a [Network].
type Loss struct {
	Requests float64 // the server never receives the request
	Replies  float64 // the server has executed the request
}

// Unreliable is the loss rate of the network in the labs.
var Unreliable = Loss{Requests: 0.1, Replies: 0.2}

// Network puts proxies between RESP clients and servers. It parses requests and replies and
// discards some of them. After a loss it closes the connection, so that the client notices.
// It forwards connections between members of a group unchanged. Its methods are safe for
// concurrent use.
//
//	n := process.NewNetwork(seed, process.Unreliable)
//	defer n.Close()
//	addr, err := n.Through(member.Addr)   // use it instead of member.Addr
type Network struct {
	seed uint64

	mu        sync.Mutex
	loss      Loss
	discarded [2]int            // requests and replies
	carried   int               // replies
	through   map[string]string // maps servers to proxies
	proxies   Proxies
}

// NewNetwork returns a network without proxies. The seed and the order of the connections
// determine the losses.
func NewNetwork(seed uint64, loss Loss) *Network {
	return &Network{seed: seed, loss: loss, through: make(map[string]string)}
}

// SetLoss changes the loss rates.
func (n *Network) SetLoss(l Loss) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = l
}

// Discarded returns the numbers of discarded requests, discarded replies and forwarded
// replies.
func (n *Network) Discarded() (requests, replies, carried int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.discarded[0], n.discarded[1], n.carried
}

// Through returns the address of the proxy for a server. The first call creates the proxy,
// and the server need not exist yet. For the address of a proxy, Through returns the same
// address.
func (n *Network) Through(addr string) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if proxy, ok := n.through[addr]; ok {
		return proxy, nil
	}
	for _, proxy := range n.through {
		if proxy == addr {
			return addr, nil
		}
	}
	proxy, err := n.proxies.Listen(func(client net.Conn) { n.carry(client, addr) })
	if err != nil {
		return "", fmt.Errorf("proxy for %s: %w", addr, err)
	}
	n.through[addr] = proxy
	return proxy, nil
}

// ThroughAll calls Through for several servers.
func (n *Network) ThroughAll(addrs []string) ([]string, error) {
	var proxies []string
	for _, a := range addrs {
		p, err := n.Through(a)
		if err != nil {
			return nil, err
		}
		proxies = append(proxies, p)
	}
	return proxies, nil
}

// Close ends all connections and proxies, and waits for their goroutines.
func (n *Network) Close() {
	n.proxies.End()
	n.proxies.Wait()
}

// maxPipeline is the maximum number of requests without a reply on a connection.
const maxPipeline = 1024

// carry forwards the traffic of a client and a server until one of them closes the
// connection or a message is discarded.
func (n *Network) carry(client net.Conn, addr string) {
	defer n.proxies.Drop(client)
	number, err := n.proxies.Hold(client)
	if err != nil {
		return
	}
	server, err := dial(addr)
	if err != nil {
		return
	}
	defer n.proxies.Drop(server)
	if _, err := n.proxies.Hold(server); err != nil {
		return
	}
	var carrying sync.WaitGroup
	defer carrying.Wait()
	from := bufio.NewReader(client)
	if first, err := from.Peek(1); err != nil || transport.IsPeer(first[0]) {
		carrying.Go(func() { pass(client, server) })
		_, _ = from.WriteTo(server)
		_ = client.Close()
		_ = server.Close()
		return
	}
	// given has one token for each request to the server. After the last request, the
	// client still receives the remaining replies.
	given := make(chan struct{}, maxPipeline)
	gone := make(chan struct{})
	carrying.Go(func() {
		defer func() {
			close(gone)
			_ = client.Close()
			_ = server.Close()
		}()
		n.replies(client, server, given, rand.New(rand.NewPCG(n.seed, number)))
	})
	n.requests(from, server, given, gone, rand.New(rand.NewPCG(n.seed, ^number)))
	close(given)
}

// pass forwards bytes until one side closes the connection.
func pass(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
	_ = from.Close()
}

func (n *Network) requests(client io.Reader, server net.Conn, given chan<- struct{}, gone <-chan struct{}, chance *rand.Rand) {
	in := resp.NewCommandReader(client, resp.Options{})
	var out []byte
	for {
		args, err := in.ReadCommand()
		if err != nil || n.discards(0, chance) {
			return
		}
		select {
		case given <- struct{}{}:
		case <-gone:
			return
		}
		out = resp.AppendCommand(out[:0], args...)
		if _, err := server.Write(out); err != nil {
			return
		}
	}
}

func (n *Network) replies(client, server net.Conn, given <-chan struct{}, chance *rand.Rand) {
	seen := &recorder{src: server}
	in := resp.NewReplyReader(seen, resp.ReplyOptions{})
	for range given {
		for {
			v, err := in.ReadReply()
			if err != nil {
				return
			}
			answer := v.Kind != resp.KindPush
			if answer && n.discards(1, chance) {
				return
			}
			if _, err := client.Write(seen.take(in.Buffered())); err != nil {
				return
			}
			if answer {
				break
			}
		}
	}
}

// discards decides whether to discard a request (0) or a reply (1).
func (n *Network) discards(which int, chance *rand.Rand) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	share := n.loss.Requests
	if which == 1 {
		share = n.loss.Replies
	}
	if chance.Float64() >= share {
		if which == 1 {
			n.carried++
		}
		return false
	}
	n.discarded[which]++
	return true
}

// recorder records all bytes that it reads.
type recorder struct {
	src  net.Conn
	read []byte
}

func (r *recorder) Read(b []byte) (int, error) {
	k, err := r.src.Read(b)
	r.read = append(r.read, b[:k]...)
	return k, err
}

// take returns the recorded bytes except the last ones, and removes them. The result is
// valid until the next Read.
func (r *recorder) take(but int) []byte {
	k := len(r.read) - but
	taken := r.read[:k:k]
	r.read = append([]byte(nil), r.read[k:]...)
	return taken
}
