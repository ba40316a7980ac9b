package replica

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"diskv/paxos"
)

// forming is the search of an empty replica for its group. Such a replica cannot tell whether the group is new,
// or has run before and this disk is lost. If empty members could form a group by majority, two lost disks would
// replace all data by nothing. So a group forms once, with every member present and empty, and its genesis
// names their disks. An empty replica whose disk is not in there recovers instead.
//
// It also holds each identity on its way to IDENTITY, because only one may be under way.
type forming struct {
	self  *Identity
	group *group
	rand  *rand.Rand
	out   *outbox

	helloAt      time.Duration
	incarnations paxos.Vector            // incarnations of the disks that have said hello, and of the own one
	echoed       [paxos.MaxReplicas]bool // members that know this replica's incarnation
	told         [paxos.MaxReplicas]bool // members that an operator has told to form the group
	pending      *NewIdentity            // the identity that is being stored
	genesis      paxos.HardState         // first hard state of pending, if that has a log
	wrong        string                  // the reason why this replica cannot join the existing group
	obstacle     string                  // see [Replica.SetFoundingObstacle]
	// outlived means that a member of the existing group knows another disk in
	// this one's place.
	outlived bool
	refused  [paxos.MaxReplicas]bool
	restored *restoredDisk // only in PhaseRestored
}

// helloInterval is the time between two hellos of a replica without a group.
const helloInterval = 100 * time.Millisecond

// start starts the search for the other members.
func (f *forming) start() { f.incarnations[f.self.Index] = f.self.Incarnation }

// lostDisk reports whether the replica knows that its group has run with another disk in its place.
func (f *forming) lostDisk() bool { return f.self.Phase == PhaseRecovering || f.outlived }

// store requests the storage of an identity.
func (f *forming) store(id *NewIdentity) { f.pending, f.out.Identity = id, id }

// stored ends the search. It returns the identity that is durable now, and the first hard state of its log.
func (f *forming) stored() (Identity, paxos.HardState) {
	id, genesis := f.pending.Identity, f.genesis
	*f = forming{self: f.self, group: f.group, rand: f.rand, out: f.out}
	return id, genesis
}

// sayHello asks every other member for its group.
func (f *forming) sayHello(others paxos.Members) {
	for id := range others.All() {
		f.sendHello(id)
	}
}

func (f *forming) sendHello(to paxos.ReplicaID) {
	if f.restored != nil {
		f.out.send(to, paxos.FormHello{Size: uint8(f.self.Size), Service: f.self.Service, Echo: f.restored.echo()})
		return
	}
	hello := paxos.FormHello{Size: uint8(f.self.Size), Service: f.self.Service, Recovering: f.lostDisk(), Form: f.told[f.self.Index]}
	if f.obstacle == "" { // a genesis needs the echo of every member
		hello.Echo = f.incarnations[to].Nonce
	}
	f.out.sendAs(0, to, hello)
}

// sameSettings reports whether the sender of a hello belongs into this group. It warns once of one that does not.
func (f *forming) sameSettings(from paxos.ReplicaID, m paxos.FormHello) bool {
	other := f.otherSettings(m.Size, m.Service)
	if other != nil && !f.refused[from] {
		f.out.warn("a member was started with other settings of the group: start all with the same --peers and --shardmasters",
			append(other, "peer", from)...)
	}
	f.refused[from] = other != nil
	return other == nil
}

// onHello takes the hello of another member without a log.
func (f *forming) onHello(e paxos.Envelope, m paxos.FormHello) {
	if f.restored != nil {
		f.restored.hear(e, m)
		f.mintGenesis()
		return
	}
	if m.Recovering {
		return
	}
	f.incarnations[e.From], f.told[e.From] = e.Incarnation, m.Form
	f.echoed[e.From] = m.Echo == f.self.Incarnation.Nonce
	if !f.echoed[e.From] && f.obstacle == "" {
		f.sendHello(e.From)
	}
	f.mintGenesis()
}

// order takes an operator's order to form the group, unless that is impossible.
func (f *forming) order(voters census) error {
	switch others := voters.notUnformed(); {
	case f.self.Phase == PhaseMember || f.pending != nil:
		return errors.New("the group has formed already: there is nothing to do")
	case f.restored != nil:
		return errors.New("a restored group needs no init: " + whyRestoredWaits(voters))
	case f.wrong != "":
		return errors.New(f.wrong)
	case f.lostDisk():
		return errors.New("this member lost its disk, so the group has run before: see docs/troubleshooting.md#a-lost-disk")
	case len(voters[intact])+len(voters[recovering])+len(voters[restored])+len(voters[unread]) > 0:
		return fmt.Errorf("this group has run before: %s", strings.Join(others, "; "))
	case f.obstacle != "":
		return errors.New(f.obstacle)
	case len(others) > 0:
		return fmt.Errorf("%w, and %s", ErrUnheard, others[0])
	case f.missingEcho() != "":
		return fmt.Errorf("%w, and %s", ErrUnheard, f.missingEcho())
	}
	f.told[f.self.Index] = true
	return nil
}

// missingEcho describes another founder that has not echoed this replica's nonce. It is empty if all have.
func (f *forming) missingEcho() string {
	for id := range f.self.Size {
		if !f.echoed[id] && id != int(f.self.Index) {
			return fmt.Sprintf("member %d does not take part yet: its log says why", id)
		}
	}
	return ""
}

// otherSettings returns the settings of the group in which another member
// differs from this one, or nil.
func (f *forming) otherSettings(size uint8, service paxos.Service) []any {
	if int(size) == f.self.Size && service == f.self.Service {
		return nil
	}
	return []any{
		"its size", size, "size here", f.self.Size, "its service", service.String(), "service here", f.self.Service.String(),
	}
}

// whyUnformed returns the reason why a member that was never in a group still
// waits.
func (f *forming) whyUnformed(voters census) string {
	others := voters.notUnformed()
	switch {
	case f.restored != nil:
		return whyRestoredWaits(voters)
	case len(others) > 0:
		return "the group has not formed, as far as this empty member knows: a group forms with all its members, and " + strings.Join(others, "; ")
	case f.obstacle != "":
		return "the group has not formed: " + f.obstacle
	case f.missingEcho() != "":
		return "the group has not formed: " + f.missingEcho()
	case slices.Contains(f.told[:f.self.Size], true):
		return "the group has not formed yet: its members begin it now"
	case f.self.Size == 1:
		return "the group has not formed: this node is empty, and waits for diskvctl init. If it is new, form it once: diskvctl init ADDRESS." +
			" If it has run before, mount its disk and start it again, or start the other members of its group"
	}
	return "the group has not formed, and all its members are empty. If it is new, form it once: diskvctl init ADDRESS," +
		" with the address of any member. If it has run before, its disks are missing: mount them, and start the members again"
}

// mintGenesis creates the genesis of the group. Member 0 does that once every
// member has said hello and an operator has told one of them to form the group. Each restored member does it for itself.
func (f *forming) mintGenesis() {
	if f.restored != nil && f.pending == nil && f.group.notice == nil && f.restored.allMet() {
		f.join(f.self.Cluster, PhaseMember, f.restored.disks())
	}
	if f.self.Index != 0 || f.self.Phase != PhaseForming || f.pending != nil || f.wrong != "" || f.obstacle != "" {
		return
	}
	if f.group.notice != nil {
		return
	}
	if f.missingEcho() != "" {
		return
	}
	if !slices.Contains(f.told[:f.self.Size], true) {
		return
	}
	f.join(paxos.ClusterID(f.nonzero()), PhaseMember, f.incarnations)
}

func (f *forming) nonzero() uint64 {
	for {
		if v := f.rand.Uint64(); v != 0 {
			return v
		}
	}
}

// join requests the storage of a member's identity in a cluster, with a new
// log.
func (f *forming) join(cluster paxos.ClusterID, phase Phase, v paxos.Vector) {
	id := *f.self
	id.Cluster, id.Phase, id.LogID = cluster, phase, f.nonzero()
	id.Shared = id.Shared || phase == PhaseRecovering && (id.Size == 1 || int(id.Index) >= id.Size)
	f.group.dropNoticeUnless(cluster)
	f.genesis = paxos.HardState{Vector: v, Recovering: phase == PhaseRecovering}
	if f.restored != nil {
		f.genesis.Commit = f.restored.header.Slot
	}
	f.store(&NewIdentity{Identity: id, State: paxos.AppendHardState(nil, f.genesis)})
}

// onGenesis makes a replica without a log a voter of the existing group, if the group
// formed with this replica's disk. Otherwise this replica has lost its disk,
// whatever its options say, and recovers.
func (f *forming) onGenesis(e paxos.Envelope, m paxos.FormGenesis, convertible bool) {
	if f.pending != nil || e.Cluster == 0 {
		return
	}
	if f.restored != nil {
		f.onRestoredGenesis(e, m)
		return
	}
	service := m.Service
	if convertible && service == paxos.ServicePlain {
		service = f.self.Service // a plain group answers a sharded member only after its conversion
	}
	switch other := f.otherSettings(m.Size, service); {
	case other != nil:
		f.refuseGroup("the group has formed with other settings: start this member with the same --peers and --shardmasters", other...)
	case f.self.Cluster != 0 && f.self.Cluster != e.Cluster:
		f.refuseGroup("the members at these addresses are of another cluster: give the --peers of this one, or an empty --dir",
			"cluster", e.Cluster.String(), "cluster here", f.self.Cluster.String())
	case f.self.Phase == PhaseForming && m.Vector[f.self.Index] == f.self.Incarnation:
		f.join(e.Cluster, PhaseMember, m.Vector)
	case !m.Led:
		f.outlived = true
	case f.self.isNewIn(f.group.newest(f.group.formed)):
		f.out.event("this member has found its group: it gets all data from the others, and counts when it has caught up",
			"cluster", e.Cluster.String(), "told by", e.From)
		f.join(e.Cluster, PhaseRecovering, m.Vector)
	default:
		// A member without a leader may be left over from an older cluster. A
		// member with a leader is not.
		f.out.warn("this member has lost its disk: it gets everything back from the others and does not vote until they let it",
			"cluster", e.Cluster.String(), "told by", e.From)
		f.join(e.Cluster, PhaseRecovering, m.Vector)
	}
	if f.pending != nil {
		f.pending.Identity.Service = m.Service
	}
}

// onRestoredGenesis is onGenesis for a restored replica, whose snapshot must go before it can recover.
func (f *forming) onRestoredGenesis(e paxos.Envelope, m paxos.FormGenesis) {
	switch {
	case e.Cluster != f.self.Cluster: // the former group still runs there
	case m.Vector[f.self.Index] == f.self.Incarnation:
		f.join(e.Cluster, PhaseMember, m.Vector)
	case !m.Led && m.Vector == f.restored.state.Vector:
		f.refuseGroup("another member was restored by a release before 0.4: restore all members with the same diskvctl and a new --label;" +
			" if the group has served since, start this member with an empty directory")
	default:
		f.out.Lost = restoredAgain
	}
}

// refuseGroup reports once why this replica cannot join the existing group.
func (f *forming) refuseGroup(why string, attrs ...any) {
	if f.wrong == "" {
		f.out.warn(why, attrs...)
	}
	f.wrong = why
}

// ErrUnheard is the cause of an error of [Replica.Form] that ends once every
// member runs.
var ErrUnheard = errors.New("a group forms with all its members")

// Form forms the group, once, on the order of an operator. It returns an error
// if the group exists already or some member cannot take part.
func (r *Replica) Form() error {
	if err := r.form.order(r.sightings().census(r.Members().Voters)); err != nil {
		return err
	}
	r.form.sayHello(r.others())
	r.form.mintGenesis()
	return nil
}

// SetFoundingObstacle keeps a replica that was never in a group out of any genesis, for a reason in words. It still
// recovers from a group that exists. An empty reason lifts that.
func (r *Replica) SetFoundingObstacle(reason string) { r.form.obstacle = reason }

func (r *Replica) tickForming() {
	if r.unreadable.active() {
		r.unreadable.searching = r.values.fetcher.Searching()
		r.outdated = cmp.Or(r.outdated, r.unreadable.tick(r.now.Mono, r.Members(), &r.out))
		return
	}
	if r.form.pending == nil && r.now.Mono >= r.form.helloAt {
		r.form.helloAt = r.now.Mono + helloInterval
		r.form.sayHello(r.others())
	}
	r.tickRecovery()
	r.form.mintGenesis()
}

// onFormHello answers a member that does not know the genesis.
func (r *Replica) onFormHello(e paxos.Envelope, m paxos.FormHello) {
	if e.Cluster != 0 && r.id.Cluster != 0 && e.Cluster != r.id.Cluster {
		return // of another restore
	}
	if c := r.machine.convertible; c != nil && c.Converted() && m.Service == paxos.ServiceSharded {
		m.Service = r.id.Service
	}
	if !r.form.sameSettings(e.From, m) {
		return
	}
	if r.core == nil {
		r.form.onHello(e, m)
		return
	}
	r.core.NotLeading(e.From)
	r.updateRole()
	unread := isUnreadable(&e, m)
	if !unread {
		r.hearEmptyPartner(e)
	}
	// The reply has the incarnations of all disks. A member that finds its
	// nonce there is only late. Otherwise it has lost its disk. A
	// recovering member does not reply, because it only knows reports of
	// others.
	if r.id.Phase != PhaseMember {
		return
	}
	r.sendNotice(paxos.Only(e.From))
	if unread {
		r.verification.asked(r.now.Mono, e.From, true)
	}
	if unread && !vouches(r.ownStanding(), e.From, r.core, r.applyLag.leaderCommit) {
		return
	}
	r.out.send(e.From, paxos.FormGenesis{
		Size: uint8(r.id.Size), Service: r.id.Service, Led: r.hasLeader, Vector: r.core.Incarnations(),
	})
}

// IdentityStored reports that the Identity of an Output is durable.
func (r *Replica) IdentityStored() {
	was := r.id
	base := cmp.Or(r.form.restored, new(restoredDisk))
	id, state := r.form.stored()
	r.id = id
	if was.Phase == PhaseMember {
		return // it has stored the mark Shared
	}
	if was.HasLog() {
		r.core.Readmit()
		text := "this member votes again"
		if r.id.isNewIn(r.Members()) {
			text = "this member has caught up"
		}
		r.out.event(text, "epoch", r.id.Incarnation.Epoch, "slot", r.core.Applied())
		r.startPeers(paxos.Holding{})
		return
	}
	if was.Service != r.id.Service {
		r.replaceMachine(r.machine.convertible.Plain())
	}
	r.newCore(base.header, base.state)
	r.commitKept = state.Commit
	if err := r.core.RestoreHardState(state); err != nil {
		panic("replica: a new log with a state: " + err.Error())
	}
	r.clock.Start(r.now.Mono, r.core.Promised())
	r.core.Start(r.now.Mono)
	r.startPeers(paxos.Holding{})
	if r.id.Phase == PhaseMember {
		r.out.event("group has formed", "cluster", r.id.Cluster.String(), "members", r.id.Size)
	}
	for id := range paxos.ReplicaID(r.id.Size) {
		switch {
		case id == r.id.Index || r.id.Phase != PhaseMember:
		case r.id.Index == 0:
			r.out.send(id, paxos.FormGenesis{Size: uint8(r.id.Size), Service: r.id.Service, Vector: state.Vector})
		case id == 0:
			r.out.send(id, paxos.FormStored{})
		}
	}
	r.updateRole()
}
