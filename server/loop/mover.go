package loop

import (
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/kv"
	"diskv/replica"
	"diskv/shard/migrate"
)

// shardMover drives a [migrate.Mover], which knows neither the replica nor its limits. It shows the mover the group's
// state before each step, and passes the proposals to the log in their order.
type shardMover struct {
	mover *migrate.Mover
	pace  pace

	store   *kv.Store // source of state
	version uint64    // version of state
	state   kv.Migration
	shared  uint64 // sum of the versions of the store's ledgers at the last step

	addresses    []string      // that the configs must have; nil: those that an operator has given
	clusterLevel release.Level // of the shardmasters; 0: not known
	limited      bool          // the replica waits for that level

	disk migrate.Disk // at the last measurement

	unsent    [][]byte // proposals of the last step
	uploading bool     // one of them goes through the log in pieces

	problem string
	saidAt  time.Duration // time of the last report of problem
}

// run steps the mover if that is due.
func (m *shardMover) run(rd *round, options *Options) {
	r := rd.replica
	if !rd.store.Sharded() {
		m.limited = false
		rd.store.ClusterCheck().Cover(rd.now) // starts its clock
		r.LimitLevel(0)                       // --shardmasters may precede the conversion
		return
	}
	if !m.limited {
		m.limited = true
		r.LimitLevel(release.Floor) // until the cluster allows more
	}
	m.observe(rd.store)
	m.propose(r)
	if m.uploading { // the mover would take the chunk for lost, and fetch it again
		return
	}
	due := m.pace.begin(rd)
	if !due {
		return
	}
	if rd.leading() && m.state.Config == nil {
		if m.clusterLevel == 0 {
			return
		}
		ready := r.BeginAt(m.clusterLevel)
		if !ready {
			return
		}
		// With its first config the group may found a cluster, which then has its option.
		if forwards := options.Values[groupopt.Forward] == "yes"; r.Level() >= release.ClusterForward && forwards != rd.store.ClusterScope() {
			r.Propose(unheeded{}, kv.ForwardCommand(forwards).Append(nil))
			return
		}
	}
	if r.Level() >= release.Floor {
		m.step(rd)
	}
}

// observe makes a step due if the store has changed in a way that concerns the mover.
func (m *shardMover) observe(store *kv.Store) {
	if v := store.Shards().Version(); m.version != v || m.store != store {
		m.store = store
		m.version = v
		m.state = store.Migration()
		m.pace.due = true
	}
	if v := store.ProgramsVersion() + store.SetupVersion(); v != m.shared {
		m.shared = v
		m.pace.due = true
	}
}

func (m *shardMover) step(rd *round) {
	r := rd.replica
	used, limit := r.Memory()
	m.mover.Full(limit != 0 && used > limit)
	m.mover.SetDisk(m.disk)
	m.mover.SetLoad(migrate.Load{Requests: m.store.Requests(), Memory: limit, Limit: rd.facts.CopyLimit})
	m.mover.SetLevel(r.Level())
	room, _ := r.MemoryBounds()
	m.mover.MeasureShards(m.store, room)
	m.mover.SetFreeHeap(m.store.HeapForShards(room, r.RoomByFlags()))
	m.mover.SharePrograms(m.store)
	m.mover.CopySetups(m.store)
	m.mover.SetAddresses(m.addresses)
	out := m.mover.Step(rd.now, rd.leading(), uint64(r.Identity().Cluster), m.state)
	m.report(rd)
	rd.next.Requests = append(rd.next.Requests, out.Requests...)
	m.unsent = append(m.unsent, out.Propose...)
	m.propose(r)
}

// propose passes the proposals on in their order, up to one that needs an upload.
func (m *shardMover) propose(r *replica.Replica) {
	for len(m.unsent) > 0 && !m.uploading {
		command := m.unsent[0]
		m.unsent = slices.Delete(m.unsent, 0, 1)
		m.uploading = r.Splits(len(command))
		if m.uploading {
			r.Submit(m, command)
		} else {
			r.Propose(unheeded{}, command)
		}
	}
}

// Finish takes the outcome of an upload.
func (m *shardMover) Finish(replica.Reply) {
	m.uploading = false
	m.pace.due = true
}

// problemInterval is the time between two reports of a lasting problem.
const problemInterval = 10 * time.Second

func (m *shardMover) report(rd *round) {
	problem := m.mover.Problem()
	if problem == m.problem && (problem == "" || rd.now < m.saidAt+problemInterval) {
		return
	}
	m.problem = problem
	m.saidAt = rd.now
	if problem != "" {
		rd.next.Events = append(rd.next.Events, replica.Event{Warn: true, Text: problem})
	}
}
