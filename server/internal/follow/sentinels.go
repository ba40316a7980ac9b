package follow

import (
	"context"
	"net"
	"sync"
	"time"

	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// Sentinel does not redirect the group after a failover, because the group announces no port. During a move
// the applications ask the group for their primary, so a dead address would stop their writes. The leader
// therefore asks the source's Sentinels, and logs each new primary.

const (
	sentinelInterval = 250 * time.Millisecond
	sentinelPatience = time.Second // for one round of questions
)

// SentinelWatcher is the part of a member that follows the failovers of the source while the member leads.
type SentinelWatcher struct {
	node  *node.Node
	seen  watch      // used by the loop
	watch chan watch // capacity 1: the newest one
}

// watch is what the state asks of this member. The zero value asks nothing.
type watch struct {
	sentinels switchover.Sentinels
	source    string
	version   uint64
}

// NewSentinelWatcher returns the watcher of a member. It needs [SentinelWatcher.Watch] and [SentinelWatcher.Run].
func NewSentinelWatcher(n *node.Node) *SentinelWatcher {
	return &SentinelWatcher{node: n, watch: make(chan watch, 1)}
}

// Watch runs on the event loop, at the end of each round.
func (w *SentinelWatcher) Watch(r *replica.Replica) {
	if w.node.Options().Shardmaster() {
		return
	}
	var now watch
	if move := node.StoreOf(r).Switchover(); move.Watches() {
		if _, _, leading := r.Leader(); leading {
			now = watch{move.Sentinels, move.Source, move.Version}
		}
	}
	if now == w.seen {
		return
	}
	w.seen = now
	select {
	case <-w.watch:
	default:
	}
	w.watch <- now
}

// Run asks the Sentinels whenever the state wants that, until the event loop ends.
func (w *SentinelWatcher) Run() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	sockets := map[string]*socket{}
	var present watch
	var tick <-chan time.Time
	for silent := false; ; {
		select {
		case <-w.node.Done():
			return
		case present = <-w.watch:
			for _, s := range sockets {
				s.close()
			}
			clear(sockets)
		case <-tick:
		}
		tick = nil
		if present == (watch{}) {
			continue
		}
		named := w.askAll(ctx, present.sentinels, sockets)
		if len(named) == 0 && !silent {
			w.node.Logger().Warn("no Sentinel of the source names its primary: the group cannot follow a failover", "sentinels", present.sentinels.Addresses)
		}
		silent = len(named) == 0
		if primary := majority(named); primary != "" && primary != present.source {
			w.redirect(present, primary)
		}
		tick = time.After(sentinelInterval)
	}
}

// askAll returns the primaries that the Sentinels name. It keeps the working connections in sockets.
func (w *SentinelWatcher) askAll(ctx context.Context, sentinels switchover.Sentinels, sockets map[string]*socket) (named []string) {
	addresses := sentinels.List()
	answers, open := make([]string, len(addresses)), make([]*socket, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() { answers[i], open[i] = w.ask(ctx, sentinels, address, sockets[address]) })
	}
	asking.Wait()
	clear(sockets)
	for i, address := range addresses {
		if open[i] != nil {
			sockets[address], named = open[i], append(named, answers[i])
		}
	}
	return named
}

// ask asks one Sentinel, over a new connection if s is nil. It returns no connection after a failure.
func (w *SentinelWatcher) ask(ctx context.Context, sentinels switchover.Sentinels, address string, s *socket) (primary string, _ *socket) {
	if s == nil {
		const buffer = 4 << 10
		ctx, cancel := context.WithCancel(ctx)
		limit := time.AfterFunc(sentinelPatience, cancel)
		opened, err := dial(ctx, w.node.Options(), address, &upstream.State{Address: address, Login: sentinels.Login}, buffer)
		limit.Stop()
		if err != nil {
			cancel()
			return "", nil
		}
		s, opened.close, opened.patience = opened, cancel, sentinelPatience // the end of ctx closes it
	}
	if s.send("SENTINEL", "GET-MASTER-ADDR-BY-NAME", sentinels.Master) == nil {
		if head, _ := s.line(); head == "*2" {
			host, _ := s.text()
			if port, err := s.text(); err == nil {
				return net.JoinHostPort(host, port), s
			}
		}
	}
	s.close()
	return "", nil
}

// majority returns the address that more than half of the answers name, if any. Sentinels differ for some
// seconds after a failover.
func majority(named []string) string {
	votes := map[string]int{}
	for _, address := range named {
		votes[address]++
		if 2*votes[address] > len(named) {
			return address
		}
	}
	return ""
}

// outcome is a token that passes its reply to a goroutine. It needs a capacity of 1.
type outcome chan replica.Reply

// Finish implements [node.Request].
func (o outcome) Finish(reply replica.Reply) { o <- reply }

// redirect logs a new primary. After a failure the next round does so again.
func (w *SentinelWatcher) redirect(from watch, primary string) {
	edit := switchover.Edit{Version: from.version, Source: primary, Redirect: true}
	command := kv.Command{User: kv.Member, Args: [][]byte{[]byte("DISKV.SWITCHOVER"), []byte("redirect"), edit.Append(nil)}}
	done := make(outcome, 1)
	w.node.Post(func(r *replica.Replica) { r.Propose(done, command.Append(nil)) })
	select {
	case reply := <-done:
		if reply.Outcome == replica.Done && string(reply.Data) == "+OK\r\n" {
			w.node.Logger().Info("the Sentinels of the source name another primary", "before", from.source, "source", primary)
		}
	case <-w.node.Done():
	}
}
