package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"diskv/datadir/archive"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/envelope"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard/mark"
)

// The entries that wait for the archive may take a share of the memory limit.
const (
	backlogShare    = 16
	maxBacklogBytes = 1 << 30
)

// So may the applied entries that stay for members which lag a little.
const windowShare, maxWindowBytes = 32, 32 << 20

// archiving connects the member to the archive that is in force. The loop owns it; other goroutines may
// load the atomic fields.
type archiving struct {
	writer   atomic.Pointer[archive.Writer] // nil without an archive
	broken   atomic.Pointer[error]          // the location cannot be opened here, so there is no writer
	keys     atomic.Value                   // the envelope.PublicKeys of the group, once it has that option
	location string                         // empty also while the writer only collects the replayed log
	named    string                         // the last location that an operator has given this member as the leader
	started  bool
	cluster  func(context.Context) mark.Cluster
}

func (a *archiving) publicKeys() envelope.PublicKeys {
	keys, _ := a.keys.Load().(envelope.PublicKeys)
	return keys
}

// followKeys adopts the public keys of the group. It must run before the writer gets the next entry, because the
// writer may store that at once. A state without the option is older than the known keys, and changes nothing.
func (a *archiving) followKeys(s *groupopt.Stored) {
	keys, ok := s.Get(groupopt.BackupKey)
	if !ok {
		return
	}
	a.keys.Store(envelope.PublicKeys(keys))
	if w := a.writer.Load(); w != nil {
		w.SetPublicKeys(a.publicKeys())
	}
}

// openArchive checks --archive, without contacting the store. Until the group stores its public keys, those of the flag hold.
func (n *Node) openArchive() error {
	n.archiving.keys.Store(envelope.PublicKeys(n.opts.SharedFlags(n.opts.Service).Values[groupopt.BackupKey]))
	if n.opts.Archive == "" {
		return nil
	}
	if err := n.opts.CheckArchive(); err != nil {
		return err
	}
	n.collect()
	return nil
}

// collect returns the writer. A new one keeps the applied entries until it has a store.
func (n *Node) collect() *archive.Writer {
	a := &n.archiving
	if a.writer.Load() == nil {
		a.writer.Store(archive.NewWriter(archive.Options{
			Capture: n.capture, Export: n.exportToArchive, Logger: n.logger, BacklogBytes: min(n.opts.MaxMemoryBytes/backlogShare, maxBacklogBytes),
		}))
		a.writer.Load().SetPublicKeys(a.publicKeys())
	}
	return a.writer.Load()
}

// followArchive begins, moves or ends the archive according to the options.
func (n *Node) followArchive(s *Shared) {
	a, location := &n.archiving, s.Values[groupopt.Archive]
	if location != a.location || location == "" {
		if old := a.writer.Load(); old != nil && a.location != "" {
			a.writer.Store(nil)
			if a.started {
				n.watching.Go(old.Stop)
			}
		}
		a.location = location
		a.broken.Store(nil)
		n.bindArchive(s, location != s.Flags.Values[groupopt.Archive] && location != a.named)
	}
	if w := a.writer.Load(); w != nil {
		w.SetRetention(s.retention())
	}
}

// bindArchive gives the writer the store of a new location.
func (n *Node) bindArchive(s *Shared, inherited bool) {
	a := &n.archiving
	if a.location == "" {
		a.writer.Store(nil)
		return
	}
	store, err := blob.Open(a.location)
	if err != nil {
		a.writer.Store(nil)
		a.broken.Store(&err)
		n.logger.Warn("this member cannot open the archive of its group: correct its environment, and restart it", "error", err)
		return
	}
	w := n.collect()
	w.Bind(store, inherited)
	w.SetRetention(s.retention())
	if a.started {
		n.startArchive()
	}
}

func (n *Node) startArchive() {
	a := &n.archiving
	a.started = true
	if a.writer.Load() != nil {
		a.writer.Load().MarkWith(a.cluster)
		a.writer.Load().Start()
	}
}

// archiveStatus describes the archive, or returns nil without one.
func (n *Node) archiveStatus() *archive.Status {
	if err := n.archiving.broken.Load(); err != nil {
		return &archive.Status{Err: *err, Unwritable: true}
	}
	if w := n.archiving.writer.Load(); w != nil {
		return new(w.Status())
	}
	return nil
}

// MarkWith is [archive.Writer.MarkWith] for every archive of the member. Call it before Start.
func (n *Node) MarkWith(cluster func(context.Context) mark.Cluster) { n.archiving.cluster = cluster }

// ProbeArchive returns an error unless this member can write the history of its group to a location.
// After a success it may begin a history there.
func (n *Node) ProbeArchive(ctx context.Context, location string) error {
	store, err := blob.Open(location)
	if err != nil {
		return err
	}
	if err := archive.Probe(ctx, store, archive.IDOf(n.dir.Identity())); err != nil {
		return err
	}
	return n.Do(func(*replica.Replica) {
		a := &n.archiving
		a.named = location
		if a.location == location && a.writer.Load() != nil {
			a.writer.Load().MayBegin()
		}
	})
}

// replicaOptions connects the replica to the archive, also for the replay of its log.
func (n *Node) replicaOptions() replica.Options {
	o := n.opts.Replica
	o.ProbesDisk = true
	o.PauseWork = cmp.Or(o.PauseWork, pauseWork)
	o.TurnWork = cmp.Or(o.TurnWork, turnWork(n.opts.MaxMemoryBytes))
	o.WindowBytes = cmp.Or(o.WindowBytes, int(min(n.opts.MaxMemoryBytes/windowShare, maxWindowBytes)))
	o.GatherTime = cmp.Or(o.GatherTime, gatherTime)
	o.ReserveDelay = cmp.Or(o.ReserveDelay, reserveDelay)
	if o.Heartbeat == 0 {
		o.IdleHeartbeat = cmp.Or(o.IdleHeartbeat, idleHeartbeat)
	}
	if n.opts.SentinelListen != "" && n.opts.Service == paxos.ServicePlain {
		// Sentinel clients expect replicas that admit their role.
		o.FirstCommand = (&kv.Command{User: kv.Member, Args: bytes.Fields([]byte("DISKV.SETTINGS standalone-replies no"))}).Append(nil)
	}
	if !n.opts.Shardmaster() {
		o.LeastDatabases = LeastDatabases
	}
	o.OnOptions = func(s *groupopt.Stored) {
		n.optionEdits.compare(s)
		n.archiving.followKeys(s)
		if location, _ := s.Get(groupopt.Archive); location != "" && n.Shared() == nil { // later, followOptions does that
			n.collect()
		}
	}
	observer := o.OnApplied
	o.OnApplied = func(e paxos.Entry, after replica.Position, level release.Level) {
		n.optionEdits.applied(e.Slot)
		if w := n.archiving.writer.Load(); w != nil {
			w.Add(withoutPasswords(e, level), after)
		}
		if observer != nil {
			observer(e, after, level)
		}
	}
	return o
}

// withoutPasswords returns an entry as the archive keeps it.
func withoutPasswords(e paxos.Entry, level release.Level) paxos.Entry {
	if e.Kind == paxos.KindBatch && kv.MayHavePasswords(e.Value, level) {
		batch, _ := replica.ReadBatch(e.Value) // the replica has read it
		e.Value = kv.HidePasswords(e.Value, batch.Commands)
	}
	return e
}

// capture waits for the result of [replica.Replica.Capture]. It refuses a state whose keys are discarded: that
// would become the newest backup, and let the retention delete those with the data.
func (n *Node) capture(ctx context.Context) (*replica.SnapshotTask, error) {
	done := make(chan *replica.SnapshotTask, 1)
	var awaited bool // written before done
	n.Post(func(r *replica.Replica) {
		r.Capture(func(state *replica.SnapshotTask) {
			n.archiving.followKeys(r.GroupOptions())
			awaited = state != nil && !n.opts.Shardmaster() && StoreOf(r).Source().Copies.Awaited
			done <- state
		})
	})
	select {
	case state := <-done:
		if state == nil {
			return nil, errors.New("only the leader makes backups")
		}
		if awaited {
			return nil, upstream.ErrAwaited
		}
		return state, nil
	case <-n.ended:
		return nil, ErrStopped
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Export returns a snapshot with all acknowledged writes, as [archive.Export] does, and encrypted if the group
// has public keys. Only a leader has one.
func (n *Node) Export(ctx context.Context) (key string, content io.ReadCloser, err error) {
	state, err := n.capture(ctx)
	if err != nil {
		return "", nil, err
	}
	key, content = n.exportState(archive.IDOf(n.dir.Identity()), state)
	key, content = archive.Encrypt(n.archiving.publicKeys(), key, content)
	return key, content, nil
}

// BackupKeys returns the public keys for which the group encrypts its backups, if any.
func (n *Node) BackupKeys() envelope.PublicKeys { return n.archiving.publicKeys() }
