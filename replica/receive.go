package replica

import (
	"diskv/internal/release"
	"diskv/paxos"
)

// Heard reports that bytes of another member have arrived.
func (r *Replica) Heard(from paxos.ReplicaID) {
	if r.core != nil {
		r.core.Heard(from)
	}
}

// Lost reports that messages to another member may have been lost.
func (r *Replica) Lost(to paxos.ReplicaID) {
	if r.core != nil {
		r.core.Lost(to)
		r.transfers.Lost(to)
		r.sendNotice(paxos.Only(to))
		r.intake.endStreams(func(s *stream) bool { return s.member == to })
		r.sender.Lost(new(r.senderFacts()), to)
	}
}

// Receive handles a message of another member. It drops messages for other
// replicas.
func (r *Replica) Receive(e paxos.Envelope) {
	if e.Group != r.id.Group || e.To != r.id.Index || e.From == r.id.Index {
		return
	}
	switch m := e.Message.(type) {
	case paxos.Joined:
		if e.Cluster == r.id.Cluster {
			r.oldCopy.hearJoined(m.Wall)
		}
		return
	case paxos.MemberNotice:
		r.onMemberNotice(e.Cluster, m)
	}
	if !r.Members().All().Has(e.From) || r.contradictions.blocks(e) {
		return
	}
	if e.Cluster == 0 || r.id.Cluster == 0 || e.Cluster == r.id.Cluster {
		r.diskStates.record(r.now.Mono, &e, r.id.Phase == PhaseMember && !r.isDiskOf(e))
	}
	if r.unreadable.active() {
		r.unreadable.hear(r.now.Mono, &e)
		if m, asks := e.Message.(paxos.ValueRequest); asks && e.Cluster == r.id.Cluster {
			r.values.serveUnloaded(e.From, m)
		}
		return
	}
	switch m := e.Message.(type) {
	case paxos.FormHello:
		r.onFormHello(e, m)
		return
	case paxos.FormGenesis:
		if r.core == nil {
			r.form.onGenesis(e, m, r.machine.convertible != nil)
		}
		return
	case paxos.Prepare:
		if r.core == nil {
			r.abstain(e, m)
		}
	}
	if r.core == nil || e.Cluster != r.id.Cluster {
		return
	}
	if h, ok := acknowledges(e.Message); ok && r.isDiskOf(e) {
		if h.Boot > r.rollbackDetector.memory[e.From].Boot {
			r.core.Restarted(e.From)
		}
		r.rollbackDetector.hear(e, h)
	}
	switch m := e.Message.(type) {
	case paxos.MemberNotice:
	case paxos.Started:
		r.rollbackDetector.onStarted(r.now.Mono, e, r.core.Incarnations()[e.From])
	case paxos.Remembered:
		if why := r.rollbackDetector.onRemembered(e.From, m); why != "" {
			r.core.LoseDisk(why)
		}
	case paxos.Report:
		r.refuseOldRelease(e.From, release.Level(m.Level))
		r.hearClock(e.From, m.Clock)
		r.reports.of[e.From] = heardReport{Report: m, reportTime: reportedAt(r.now.Mono)}
		if r.leading {
			r.reports.spareDisks(r.now.Mono, r.core, r.Members(), r.id.Index)
		}
	case paxos.Profile:
		r.optionReports.hear(r.now.Mono, e.From, m)
	case paxos.Standing:
		r.onStanding(e.From, m)
	case paxos.Permission:
		r.discardPermit.use(m, r.neededDiscard(), r.core)
	case paxos.ReceiptRequest:
		r.onReceiptRequest(e.From, m)
	case paxos.Receipt:
		r.onReceipt(m)
	case paxos.ValueRequest:
		r.values.fetcher.OnRequest(e.From, m)
	case paxos.ValueReply:
		r.values.fetcher.OnReply(e.From, m)
	case paxos.Requests:
		r.onRequests(e.From, m)
	case paxos.Notices:
		r.sender.OnNotices(new(r.senderFacts()), m)
	case paxos.ReadRequest:
		r.onReadRequest(e, m)
	case paxos.ReadIndex:
		if !r.leading {
			r.reads.onReadIndex(m)
		}
	case paxos.Samples:
		if s := r.machine.sampling; s != nil && !r.Paused() {
			s.NoteSamples(m.List, r.time())
		}
	case paxos.Working:
		if m.Ballot == r.core.Promised() && !r.values.hung {
			r.extendBusy()
		}
	case paxos.FormStored:
		r.out.event("member has stored the initial state of the group", "peer", e.From)
	case paxos.SnapshotChunk, paxos.SnapshotAck, paxos.SnapshotReferral:
		r.onTransferMessage(e)
	default:
		r.step(e)
	}
}

// step passes a message to the core.
func (r *Replica) step(e paxos.Envelope) {
	fromLeader := false
	switch m := e.Message.(type) {
	case paxos.Promise:
		if !r.readable(e, m.Entries) {
			return
		}
		r.hearClock(e.From, m.Clock)
	case paxos.Accept:
		r.discardPermit.notice(r.now.Mono, r.id.Index, m.Entries)
		if r.discardPermit.abstains(r.now.Mono) {
			return
		}
		if !r.lowDisk.fits(m.Entries) { // as if the network had lost them
			return
		}
		if !r.readable(e, m.Entries) {
			return
		}
		if s, ok := lastStamp(m.Entries...); ok {
			r.clock.HearBatch(r.now.Mono, s)
		}
		r.applyLag.hearCommit(r.now.Mono, m.Commit)
		fromLeader = true
	case paxos.Heartbeat:
		r.applyLag.hearCommit(r.now.Mono, m.Commit)
		fromLeader = true
	case paxos.Progress, paxos.HeartbeatAck:
		if r.transfers.Receivers().Has(e.From) {
			r.transfers.Prompt(r.transferFacts(), e.From)
		}
	}
	r.core.Step(e)
	r.updateRole()
	if fromLeader && r.hasLeader && r.leader == e.From { // a deposed one does not count
		r.applyLag.heardAt = r.now.Mono
	}
}
