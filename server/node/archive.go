package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"diskv/datadir/archive"
	"diskv/internal/blob"
	"diskv/replica"
	"diskv/shard/mark"
)

// The entries that wait for the archive may take a share of the memory limit.
const (
	backlogShare    = 16
	maxBacklogBytes = 1 << 30
)

// openArchive prepares the writer of --archive. It does not contact the store.
func (n *Node) openArchive() error {
	if n.opts.Archive == "" {
		return nil
	}
	store, err := blob.Open(n.opts.Archive)
	if err != nil {
		return fmt.Errorf("--archive: %w", err)
	}
	n.archive = archive.NewWriter(archive.Options{
		Store: store, Retention: n.opts.ArchiveRetention, Capture: n.capture, Logger: n.logger,
		BacklogBytes: min(n.opts.MaxMemoryBytes/backlogShare, maxBacklogBytes),
	})
	return nil
}

// MarkWith is [archive.Writer.MarkWith] for a member with --archive.
func (n *Node) MarkWith(cluster func(context.Context) mark.Cluster) {
	if n.archive != nil {
		n.archive.MarkWith(cluster)
	}
}

// replicaOptions connects the replica to the archive, also for the replay of its log.
func (n *Node) replicaOptions() replica.Options {
	o := n.opts.Replica
	o.PauseWork = cmp.Or(o.PauseWork, pauseWork)
	o.ReserveDelay = cmp.Or(o.ReserveDelay, reserveDelay)
	if o.Heartbeat == 0 {
		o.IdleHeartbeat = cmp.Or(o.IdleHeartbeat, idleHeartbeat)
	}
	if n.archive != nil {
		o.OnApplied = n.archive.Add
	}
	return o
}

// capture waits for the result of [replica.Replica.Capture].
func (n *Node) capture(ctx context.Context) (*replica.SnapshotTask, error) {
	done := make(chan *replica.SnapshotTask, 1)
	n.Post(func(r *replica.Replica) { r.Capture(func(state *replica.SnapshotTask) { done <- state }) })
	select {
	case state := <-done:
		if state == nil {
			return nil, errors.New("only the leader makes backups")
		}
		return state, nil
	case <-n.ended:
		return nil, ErrStopped
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Export returns a snapshot with all acknowledged writes, as [archive.Export] does. Only a leader has one.
func (n *Node) Export(ctx context.Context) (key string, content io.ReadCloser, err error) {
	state, err := n.capture(ctx)
	if err != nil {
		return "", nil, err
	}
	key, content = archive.Export(archive.IDOf(n.dir.Identity()), state)
	return key, content, nil
}
