package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// In runs about the proxy, applications reach the group through the decisions of diskvd proxy. This file is its driver. The members'
// side of its links is in proxy_relay.go, and the applications with their checks are in proxy_apps.go.

// sidecar drives one proxy.
type sidecar struct {
	w     *group
	dice  dice
	core  *proxy.Proxy
	start time.Duration
	harm  float64 // chance that a link fails at one of its messages
	bulky bool    // some replies fill the memory for held ones
	ended bool

	relays   map[string]*link // the newest one of each token
	apps     []*application
	counters []*counter
	jobs     []*proxiedJob
	// excuses counts the sessions that the group has forgotten, as after a leap of its clock. Each may cost a job.
	excuses int
	// numbered has the log time at which each operation first reached a member. After a minute its reply may give way to others.
	numbered  map[string]int64
	reclaimed bool // one has

	awaited    *receipts // the message whose answer the proxy waits for; nil: none
	impatience *impatience
	brokers    map[*node]*broker // of the last process; nil: the run has no pub/sub
	gaps       int64             // that the proxy had counted before the present event
}

func addressOf(n *node) string { return addressAt(int(n.id)) }

func addressAt(index int) string { return "member-" + strconv.Itoa(index) }

func (s *sidecar) addresses() (all []string) {
	for _, n := range s.w.nodes {
		all = append(all, addressOf(n))
	}
	return all
}

// startProxy starts a proxy and its applications.
func (w *group) startProxy() {
	s := &sidecar{w: w, dice: w.newDice(900), start: w.now, relays: make(map[string]*link), numbered: make(map[string]int64)}
	s.harm = 0.02 + 0.1*s.dice.Float64()
	s.bulky = s.dice.chance(0.35)
	patience := proxy.DefaultPatience
	if s.dice.chance(0.3) {
		patience = s.dice.between(w.load.timeout/2, 2*w.load.timeout)
	}
	returnAfter := s.dice.between(proxy.ProbeInterval, 5*time.Second)
	options := proxy.Options{Members: s.addresses(), Catalog: kv.ProxyCatalog(), Name: "sim", Patience: patience, ReturnAfter: returnAfter}
	if d := w.newDice(910); d.chance(0.3) {
		options.MaxBuffers = scarceBuffers
	}
	s.core = proxy.New(options)
	s.impatience = newImpatience(s.dice)
	if d := w.newDice(902); d.chance(0.3) {
		s.impatience.timeout = d.between(relay.GivesUpAfter/16, relay.GivesUpAfter/2)
	}
	w.proxy = s
	s.every(proxy.TickInterval, s.tick)
	s.every(proxy.ProbeInterval, func() { each(w.nodes, s.probe) })
	for range 2 {
		s.runWriter()
		s.runWorker()
	}
	if s.dice.chance(0.5) {
		s.runPoller()
	}
	if w.archive != nil {
		s.runArchivist(&archivist{archive: w.archive, transacts: true})
	}
	if s.dice.chance(0.5) {
		s.runImpatient()
	}
	if s.dice.chance(0.5) {
		s.core.CloseOnGap = s.dice.chance(0.5)
		s.startPubSub()
	}
	if s.dice.chance(0.5) {
		s.runSwitcher()
	}
	if s.dice.chance(0.5) {
		s.runHalfClosed()
	}
	if options.MaxBuffers == scarceBuffers {
		s.runBrowser()
	}
}

func (s *sidecar) every(interval time.Duration, do func()) {
	if !s.ended {
		do()
		s.w.after(interval, func() { s.every(interval, do) })
	}
}

// do passes an event to the proxy, and carries out its wishes.
func (s *sidecar) do(event func()) {
	s.gaps = s.core.Status().Gaps
	s.core.Advance(s.w.now - s.start)
	event()
	for c := s.core.Changed(); c != nil; c = s.core.Changed() {
		s.follow(c.Driver.(*application))
	}
	s.noteOvertaken()
}

// tick lets time pass, and ends the links of dead processes.
func (s *sidecar) tick() {
	s.do(func() {
		if q, due := s.core.TakeQuestion(); due {
			s.core.Members().Learn(q, s.addresses())
		}
	})
	s.sendReceipts()
	s.apps = slices.DeleteFunc(s.apps, func(a *application) bool { return a.conn.Finished() })
	for _, a := range s.apps {
		if l := a.link; l != nil && !l.alive() {
			l.sever()
		}
	}
}

// probe asks a member for its identity. A frozen one answers when it thaws.
func (s *sidecar) probe(n *node) {
	if !n.runs() {
		s.do(func() { s.core.Members().Failed(addressOf(n), "connection refused") })
		return
	}
	n.put(func(r *replica.Replica) {
		identity := must(parseReply(s.identityOf(n, r)))
		s.w.after(s.w.net.clientDelay(), func() {
			s.do(func() {
				s.takeIdentity(n, identity)
				s.checkLinks(n)
			})
		})
	})
}

func (s *sidecar) takeIdentity(n *node, identity resp.Value) {
	m := s.core.Members()
	chosen, moves := m.Current(), m.Moves
	m.Answered(addressOf(n), identity)
	if m.Current() != chosen && m.Moves == moves {
		s.w.mark("proxy: preferred member used again")
	}
}

// checkLinks answers the proxy's question about its quiet links. A member has bytes on the way only on a severed one.
func (s *sidecar) checkLinks(n *node) {
	if addressOf(n) != s.core.Members().Current() {
		return
	}
	check, due := s.core.TakeCheck()
	if !due {
		return
	}
	tokens := bytes.Fields(check.Args[2])
	reply := resp.AppendArray(nil, len(tokens))
	for _, token := range tokens {
		l := s.relays[string(token)]
		reply = relay.Traffic{Open: l != nil && l.alive(), Writing: l != nil && l.severed}.Append(reply)
	}
	s.w.after(s.w.net.clientDelay(), func() {
		s.do(func() {
			if ended := s.core.Checked(check, must(parseReply(reply))); ended > 0 {
				s.w.mark("proxy: silent link replaced")
			}
		})
	})
}

// answerTimeout is the time for which diskvd proxy awaits the answer to its receipts.
const answerTimeout = 3 * time.Second

// sendReceipts takes the proxy's receipts to their member. Like diskvd proxy, it awaits one message at a time, because repetitions would
// otherwise fill the log of a slow group. A message may arrive late, and behind later ones if its connection has failed.
func (s *sidecar) sendReceipts() {
	if s.awaited != nil {
		return
	}
	m, due := s.core.TakeReceipts()
	i := slices.IndexFunc(s.w.nodes, func(n *node) bool { return addressOf(n) == m.Address })
	if !due || i < 0 {
		return
	}
	n, sent := s.w.nodes[i], &receipts{s, m}
	s.awaited = sent
	s.w.after(answerTimeout, sent.endWait)
	if cut := !s.w.calm && s.dice.chance(s.harm); cut {
		sent.endWait()
	}
	s.w.after(s.dice.between(0, s.dice.between(0, s.w.load.timeout)), func() {
		if !n.runs() {
			sent.endWait()
			return
		}
		n.put(func(r *replica.Replica) { sent.submit(n, r) })
	})
}

// receipts is a message with receipts, and its token.
type receipts struct {
	s *sidecar
	proxy.Receipts
}

// endWait lets the proxy send its next message, unless it has already stopped waiting for this one.
func (m *receipts) endWait() {
	if m.s.awaited == m {
		m.s.awaited = nil
	}
}

func (m *receipts) submit(n *node, r *replica.Replica) {
	if !r.Serves() || !r.Numbers() {
		m.endWait()
		return
	}
	effective := n.machine().store.EffectiveReceipts(string(m.Args[1]), m.Args[2])
	if effective == nil {
		m.Finish(replica.Reply{Outcome: replica.Done, Data: resp.AppendInt(nil, 0)})
		return
	}
	m.s.w.mark("proxy: held reply acknowledged")
	command := kv.Command{Args: [][]byte{[]byte(relay.Revoke), m.Args[1], effective}, User: kv.Member, MaxValue: proxiedLimit}
	r.Submit(m, command.Append(nil))
}

// Finish takes the outcome of the receipts.
func (m *receipts) Finish(r replica.Reply) {
	if r.Outcome != replica.Done || len(r.Data) == 0 {
		m.endWait()
		return
	}
	s, reply := m.s, must(parseReply(bytes.Clone(r.Data)))
	s.w.after(s.w.net.clientDelay(), func() {
		m.endWait()
		s.do(func() { s.core.Receipted(m.Receipts, reply) })
	})
}

func (s *sidecar) identityOf(n *node, r *replica.Replica) []byte {
	ready := "no"
	if r.Serves() && r.Numbers() {
		if ok, _ := r.Ready(); ok {
			ready = "yes"
		}
	}
	return resp.AppendStrings(resp.AppendArray(nil, 14), "unheard", unheardBy(n, r), "cluster_id", "1", "member", addressOf(n), "supported_level", release.Current.String(),
		"feature_level", r.Level().String(), "ready", ready, "roster", fmt.Sprint(r.Members().Voters))
}

// unheardBy lists the members that a leader has not heard for a second.
func unheardBy(n *node, r *replica.Replica) string {
	var addresses []string
	for id, m := range r.Status().Members {
		if m.Silence > time.Second && id != int(n.id) {
			addresses = append(addresses, addressAt(id))
		}
	}
	return strings.Join(addresses, " ")
}

func (s *sidecar) follow(a *application) {
	if a.link != nil {
		a.subscribed = a.link.subs.before
	}
	if number, address := a.conn.Link(); number != a.number {
		a.number = number
		if a.link != nil {
			a.link.sever()
			a.link = nil
		}
		if i := slices.IndexFunc(s.w.nodes, func(n *node) bool { return addressOf(n) == address }); i >= 0 {
			a.link = newRelay(a, s.w.nodes[i])
			if address != s.core.Members().Current() {
				s.w.mark("proxy: spare member used")
			}
		} else if address != "" { // the member has been removed
			s.core.Members().Failed(address, "no such host")
			a.conn.LinkEnded(number, "no such host")
			return // it has changed again
		}
	}
	if requests, _ := a.conn.TakeRequests(nil); len(requests) > 0 {
		a.link.send(requests)
	}
	if output := a.conn.TakeOutput(nil); len(output) > 0 && a.dead {
		a.reset()
	} else if len(output) > 0 {
		a.conn.Wrote(len(output))
		a.read(output)
	}
	if a.conn.Closed() && !a.closed {
		a.end()
	}
}

// finishProxy waits for the applications of a group that has recovered, and compares their knowledge with its keys.
func (w *group) finishProxy() {
	s := w.proxy
	for _, a := range s.apps {
		if a.lingers {
			a.leave()
		}
	}
	if !w.runUntil(maxSettle, func() bool { return len(s.apps) == 0 }) {
		w.fail("after the faults have stopped, the proxy does not finish: %+v, %s", s.core.Status(), s.core.Members().Trouble())
	}
	s.do(func() { s.core.Drain(0) })
	if !w.runUntil(maxSettle, func() bool { return s.core.Status().Receipts == 0 }) {
		w.fail("the receipts of the proxy get no answer: %+v", s.core.Status())
	}
	s.ended = true
	status := s.core.Status()
	if status.Sessions != 0 || status.Buffers != 0 {
		w.fail("the proxy has no connection, but %+v", status)
	}
	if status.Fetched > 0 {
		w.mark("proxy: kept reply fetched")
	}
	if status.Refunds > 0 {
		w.mark("proxy: job returned")
	}
	if status.Gaps > 0 {
		w.mark("proxy: gap counted")
	}
	if s.core.Members().Moves > 1 {
		w.mark("proxy: member left")
	}
	w.sleep(maxLate + lateRounds*w.load.timeout)
	if reader := w.anyMember(); reader.rep.Numbers() {
		s.checkKeys(func(words ...string) resp.Value { return w.mustRead(reader, words...) })
	}
}
