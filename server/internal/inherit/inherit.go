// Package inherit gives a sharded group the archive, the retention and the backup key of its cluster.
//
// A cluster can only be restored as a whole, so one group without the archive ends the backups of all. One group without
// the key puts the data there in plain text. The options of the shardmasters therefore count as those of the cluster, and
// the leader of each group logs them as its own: at once when the shardmasters ask for it, and otherwise within seconds.
// Only an operator's command turns the archive or the encryption off, or shortens the retention of a group's archive.
//
// Where a shared directory is not mounted, writes succeed on the local disk. So a member uses a location
// only if it sees the history of the shardmasters there.
package inherit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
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

// Run takes the options of the cluster whenever this member leads one of its groups. It returns when the node has ended.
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
		err := h.take(ctx, false)
		if err != nil && !errors.Is(err, ErrUnknown) && ctx.Err() == nil && time.Since(warned) >= warnInterval {
			warned = time.Now()
			h.node.Logger().Warn("this group cannot take the archive of its cluster, which can only be restored as a whole", "error", err)
		}
	}
}

// due reports whether this member leads a group that follows the options of a cluster.
func (h *Heir) due() bool {
	v, shared := h.router.View(), h.node.Shared()
	if !v.Leading || !v.InCluster() {
		return false
	}
	return v.Level >= release.ClusterBackups || shared.Values[groupopt.Archive] == "" && !shared.Stored.Has(groupopt.Archive)
}

// retryPause is the time between two attempts of [Heir.Await].
const retryPause = 100 * time.Millisecond

// Await takes the options of the cluster until the group has one value, which the shardmasters have got.
func (h *Heir) Await(ctx context.Context, o groupopt.Option, value string) error {
	cause := ErrUnknown
	for h.node.Shared().Values[o] != value {
		if ctx.Err() != nil {
			return cause
		}
		if err := h.take(ctx, o == groupopt.Retention); err != nil && ctx.Err() == nil {
			cause = err
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryPause):
		}
	}
	return nil
}

// proposal is the token of an edit. The options of the group show its effect.
type proposal struct{}

// take proposes those options of the cluster that the group lacks. The key comes before the archive.
func (h *Heir) take(ctx context.Context, mayShorten bool) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	own := h.node.Shared().Values
	cluster, err := h.ask()
	if err != nil {
		return err
	}
	if cluster.keys != "" {
		h.propose(groupopt.BackupKey, own, cluster.keys)
	} else if key := own[groupopt.BackupKey]; key != "" && !cluster.hasChosen(groupopt.BackupKey) { // or its shards would move to plain text
		h.router.SetOptionAt(ctx, h.router.Shardmasters(), groupopt.BackupKey, key)
	}
	deletesBackups := own[groupopt.Archive] != "" && own.KeepsLonger(cluster.retention)
	if (cluster.location != "" || cluster.hasChosen(groupopt.Retention)) && (mayShorten || !deletesBackups) {
		h.propose(groupopt.Retention, own, cluster.retention)
	}
	if cluster.location == "" || cluster.location == own[groupopt.Archive] {
		return nil
	}
	if err := h.probe(ctx, cluster, cluster.location); err != nil {
		return err
	}
	h.propose(groupopt.Archive, own, cluster.location)
	return nil
}

// propose replaces an option that had another value before the question to the shardmasters. If it has changed since, their answer may be outdated.
func (h *Heir) propose(o groupopt.Option, before groupopt.Values, value string) {
	if before[o] == value && h.node.Shared().Stored.Has(o) {
		return
	}
	_ = h.node.DoBetweenCommands(func(r *replica.Replica) { // a member that stops proposes nothing
		if shared := h.node.Shared(); shared.Values[o] == before[o] {
			r.Propose(proposal{}, groupopt.Edit{Cause: groupopt.Operator, Option: o, Value: value, Flag: shared.Flags.Values[o]}.Append(nil))
		}
	})
}

// Check returns an error if the backups of the cluster would end while this member leads one of its groups.
func (h *Heir) Check(ctx context.Context) error {
	cluster, err := h.ask()
	if err != nil || cluster.location == "" {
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
	}
	return h.probe(ctx, cluster, cluster.location)
}

// clusterArchive has the options of the shardmasters.
type clusterArchive struct {
	location, retention string   // the location is empty without an archive
	keys                string   // public ones; empty without encryption
	stored              []string // names of the options that they have logged
	begun               bool     // they have written to the location
	history             archive.ID
}

func (c *clusterArchive) hasChosen(o groupopt.Option) bool {
	return slices.Contains(c.stored, o.String())
}

// ask returns the options at the leader of the shardmasters, because a follower may have old ones.
func (h *Heir) ask() (*clusterArchive, error) {
	for _, reply := range h.router.AskMembers(h.router.Shardmasters(), bytes.Fields([]byte("INFO persistence diskv"))) {
		info := resp.InfoFields(reply.Str)
		if info["consensus_role"] != paxos.Leader.String() || info["ready"] != "1" {
			continue
		}
		cluster, _ := strconv.ParseUint(info["cluster_id"], 16, 64)
		return &clusterArchive{
			location: groupopt.Unquote(info["option_archive"]), retention: info["option_archive_retention"],
			keys: groupopt.Unquote(info["option_backup_public_key"]), stored: strings.Fields(info["options_stored"]),
			begun:   info["archive_enabled"] == "1" && info["archive_begun"] != "0" && info["archive_slot"] != "0",
			history: archive.ID{Service: paxos.ServiceShardmaster, Cluster: paxos.ClusterID(cluster)},
		}, nil
	}
	return nil, fmt.Errorf("%w: no leader of the shardmasters answers", ErrUnknown)
}

// probe tests that a location is the archive of the cluster, and writable. After that the member may begin its group's history there.
func (h *Heir) probe(ctx context.Context, cluster *clusterArchive, location string) error {
	if !cluster.begun {
		return fmt.Errorf("%w: the shardmasters have yet to write to it", ErrUnknown)
	}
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
