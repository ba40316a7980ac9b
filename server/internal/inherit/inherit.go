// Package inherit gives a sharded group the archive of its cluster.
//
// A cluster can only be restored as a whole, so one group without the archive ends the backups of all. The
// archive of the shardmasters therefore counts as that of the cluster, and the leader of a group that has none logs
// it as the group's option. The edit has the rank of a first flag: it never overrides the choice of an operator.
//
// Where a shared directory is not mounted, writes succeed on the local disk. So a member uses a location
// only if it sees the history of the shardmasters there.
package inherit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"diskv/datadir/archive"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/input"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
	"diskv/server/route"
)

const (
	lookInterval = time.Second     // between two looks at this member
	askInterval  = 5 * time.Second // between two questions to the shardmasters
	askTimeout   = 2 * time.Second
	storeTimeout = 10 * time.Second
	warnInterval = time.Minute
)

// ErrUnknown means that a later attempt may succeed.
var ErrUnknown = errors.New("the archive of the cluster is not known yet")

// Heir acts for one member.
type Heir struct {
	node   *node.Node
	router *route.Router
}

// New returns the heir of a member.
func New(n *node.Node, router *route.Router) *Heir { return &Heir{n, router} }

// Run takes the archive of the cluster whenever this member leads a group without one. It returns when the node has ended.
func (h *Heir) Run() {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-h.node.Done()
		cancel()
	}()
	var asked, warned time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(time.Now().Truncate(lookInterval).Add(lookInterval))): // with the monitor, so an idle process wakes once
		}
		if !h.due() || time.Since(asked) < askInterval {
			continue
		}
		asked = time.Now()
		err := h.take(ctx)
		if err != nil && !errors.Is(err, ErrUnknown) && ctx.Err() == nil && time.Since(warned) >= warnInterval {
			warned = time.Now()
			h.node.Logger().Warn("this group cannot take the archive of its cluster, so no new moment of the cluster can be restored", "error", err)
		}
	}
}

// due reports whether this member leads a group that has joined a cluster, and has never had an archive.
func (h *Heir) due() bool {
	v, shared := h.router.View(), h.node.Shared()
	if !v.Leading || !v.Sharded() || v.Placed == nil || v.Level < release.GroupOptions {
		return false
	}
	_, joined := v.Placed.Group(h.router.OwnGroup().ID)
	return joined && shared.Values[groupopt.Archive] == "" && !shared.Stored.Has(groupopt.Archive)
}

// proposal is the token of an edit. The options of the group show its effect.
type proposal struct{}

// take proposes the archive of the cluster, if it has one, and before it the public keys and the retention.
func (h *Heir) take(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	cluster, err := h.ask(ctx)
	if cluster == nil {
		return err
	}
	if err := h.probe(ctx, cluster, cluster.location); err != nil {
		return err
	}
	var edits []groupopt.Edit
	if cluster.keys != "" {
		if level := h.router.View().Level; level < release.EncryptedBackups {
			return fmt.Errorf("the cluster encrypts its backups, which feature level %v cannot: see diskvctl upgrade status", level)
		}
		edits = append(edits, groupopt.Edit{Cause: groupopt.FirstFlags, Option: groupopt.BackupKey, Value: cluster.keys})
	}
	if !h.node.Shared().Flags.Named.Has(groupopt.Retention) {
		edits = append(edits, groupopt.Edit{Cause: groupopt.FirstFlags, Option: groupopt.Retention, Value: cluster.retention})
	}
	edits = append(edits, groupopt.Edit{Cause: groupopt.FirstFlags, Option: groupopt.Archive, Value: cluster.location})
	return h.node.DoBetweenCommands(func(r *replica.Replica) {
		for _, e := range edits {
			r.Propose(proposal{}, e.Append(nil))
		}
	})
}

// Check returns an error if the backups of the cluster would end while this member leads one of its groups.
func (h *Heir) Check(ctx context.Context) error {
	cluster, err := h.ask(ctx)
	if cluster == nil {
		return err
	}
	shared := h.node.Shared()
	own := shared.Values[groupopt.Archive]
	inheritsKeys := own == "" && !shared.Stored.Has(groupopt.BackupKey)
	switch {
	case cluster.keys != "" && shared.Values[groupopt.BackupKey] == "" && !inheritsKeys:
		return fmt.Errorf("its group would archive the data of an encrypted cluster in plain text: run diskvctl option set %v %s for that group", groupopt.BackupKey, cluster.keys)
	case own != "":
		return h.probe(ctx, cluster, own)
	case shared.Stored.Has(groupopt.Archive):
		return errors.New("its group has turned the archive off: run diskvctl option set archive " + input.ShellWord(cluster.location) + " for that group")
	case release.Lacks(cluster.level, release.GroupOptions):
		return fmt.Errorf("below feature level %v a group cannot take the archive of its cluster: give its members the --archive of the shardmasters", release.GroupOptions)
	}
	return h.probe(ctx, cluster, cluster.location)
}

// clusterArchive is the archive of the shardmasters.
type clusterArchive struct {
	location, retention string
	keys                string // public ones; empty without encryption
	history             archive.ID
	level               string // of the shardmasters
}

// ask returns the archive of the shardmasters. Both results are nil if they have none.
func (h *Heir) ask(ctx context.Context) (*clusterArchive, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	reply, err := h.router.AskShardmasters(ctx, bytes.Fields([]byte("INFO persistence diskv")))
	info := resp.InfoFields(reply.Str)
	switch {
	case err != nil || reply.Err() != nil:
		return nil, fmt.Errorf("%w: the shardmasters do not answer: %w", ErrUnknown, cmp.Or(err, reply.Err()))
	case info["archive_enabled"] != "1":
		return nil, nil
	case info["archive_begun"] == "0" || info["archive_slot"] == "0":
		return nil, fmt.Errorf("%w: the shardmasters have yet to write to it", ErrUnknown)
	}
	cluster, _ := strconv.ParseUint(info["cluster_id"], 16, 64)
	return &clusterArchive{
		location: groupopt.Unquote(info["option_archive"]), retention: info["option_archive_retention"], level: info["feature_level"],
		keys:    groupopt.Unquote(info["option_backup_public_key"]),
		history: archive.ID{Service: paxos.ServiceShardmaster, Cluster: paxos.ClusterID(cluster)},
	}, nil
}

// probe tests that a location is the archive of the cluster, and writable. After that the member may begin its group's history there.
func (h *Heir) probe(ctx context.Context, cluster *clusterArchive, location string) error {
	next := "mount the archive of the shardmasters at that path, writable for this user"
	if input.IsBucket(location) {
		next = "give the member the bucket, the endpoint and the credentials of the shardmasters"
	}
	err := cluster.findIn(ctx, location)
	if err == nil {
		err = h.node.ProbeArchive(ctx, location)
	}
	if err != nil {
		return fmt.Errorf("archive %s: %w: %s", groupopt.Show(location), err, next)
	}
	return nil
}

func (c *clusterArchive) findIn(ctx context.Context, location string) error {
	store, err := blob.Open(location)
	if err != nil {
		return err
	}
	begun, err := archive.Begun(ctx, store, c.history)
	if err == nil && !begun {
		return fmt.Errorf("it lacks the history that the shardmasters write to %s", groupopt.Show(c.location))
	}
	return err
}
