package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/datadir/archive"
	"diskv/internal/bytesize"
	"diskv/internal/sys/blob"
	"diskv/shard"
	"diskv/shard/mark"
)

// clusterBackup is the JSON output of backup for a sharded cluster.
type clusterBackup struct {
	Mark    archive.MarkNumber `json:"mark"`
	Time    time.Time          `json:"time"`
	Groups  []backedUp         `json:"groups"` // the shardmasters first
	Deleted int                `json:"deleted"`
}

// capture is a snapshot that waits at a leader.
type capture struct {
	leader member
	key    string
}

// mastersOrNone returns the addresses of the shardmasters, or nil for a plain group.
func (a *app) mastersOrNone(ctx context.Context) (masters []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	state, done := a.poll(ctx, "waiting", func() string {
		members := a.probe(ctx, a.addrs())
		masters, err = findMasters(members)
		if err == nil || slices.ContainsFunc(members, func(m member) bool { return m.info["service"] == "plain" }) {
			return ""
		}
		return err.Error()
	})
	if !done {
		return nil, errNoBackup(state)
	}
	return masters, nil
}

func errNoBackup(reason string) error {
	return fmt.Errorf("no backup was made: %s: see diskvctl status", reason)
}

// backUpCluster copies the states of all groups at one mark. The mark comes last, so that no
// restore sees an interrupted backup.
func (a *app) backUpCluster(ctx context.Context, masters []string, store blob.Store, retention time.Duration) error {
	m, captures, err := a.captureCluster(ctx, masters)
	if err != nil {
		return err
	}
	if err := checkEncryption(captures); err != nil {
		return err
	}
	done := clusterBackup{Mark: m.Number(), Time: m.Number().Time()}
	done.Groups, err = a.copyCaptures(ctx, captures, store)
	if err != nil {
		return err
	}
	err = m.Save(ctx, store)
	if err == nil && retention > 0 {
		done.Deleted, err = m.Prune(ctx, store, retention)
	}
	if err != nil {
		return err
	}
	var size int64
	for _, g := range done.Groups {
		size += g.Bytes
	}
	return a.Line(done, "%v: backup of the shardmasters and %s at %v, %s, %s; %s deleted",
		store, cli.Count(len(m)-1, "group"), done.Mark, bytesize.Format(size), done.Groups[0].assurance(), cli.Count(done.Deleted, "old object"))
}

// captureCluster takes a mark at which every leader has captured its state.
func (a *app) captureCluster(ctx context.Context, masters []string) (m archive.Mark, captures []capture, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	var leaders sync.Map // by group: the address of the last answer
	cluster := mark.Cluster{Masters: masters, Ask: func(groups []shard.Group, command ...string) []mark.Answer {
		return parallel(len(groups), func(i int) mark.Answer {
			address, answer := a.askLeader(ctx, groups[i].Servers, command)
			leaders.Store(groups[i].ID, address)
			return answer
		})
	}}
	pin := func(positions []mark.Position) error {
		captures = make([]capture, len(positions))
		return cmp.Or(parallel(len(positions), func(i int) error {
			address, _ := leaders.Load(positions[i].ID)
			leader := a.probe(ctx, []string{address.(string)})[0]
			v, err := a.client.Ask(ctx, leader.address, "DISKV.BACKUP", "BEGIN")
			if err != nil {
				return err
			}
			captures[i] = capture{leader, string(v.Str)}
			return archive.Pin(&positions[i], captures[i].key)
		})...)
	}
	state, done := a.poll(ctx, "waiting", func() string {
		m, err = cluster.Take(pin)
		if err != nil {
			return err.Error()
		}
		return ""
	})
	if !done {
		err = errNoBackup(state)
	}
	return m, captures, err
}

// askLeader sends a command that only a leader answers to all members, so that a silent one
// causes no delay.
func (a *app) askLeader(ctx context.Context, servers, command []string) (leader string, answer mark.Answer) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := parallel(len(servers), func(i int) mark.Answer {
		v, err := a.client.Ask(ctx, servers[i], command...)
		if err == nil {
			cancel()
		} else {
			time.AfterFunc(probeTimeout, cancel) // the leader may be the silent one
		}
		return mark.Answer{Reply: v, Err: err}
	})
	for i, one := range answers {
		if one.Err == nil {
			return servers[i], one
		}
		if reply, ok := errors.AsType[client.ErrorReply](one.Err); i == 0 || !ok || reply.Code() != "MOVED" {
			answer = one
		}
	}
	return "", answer
}

// copyCaptures copies all snapshots at once, because a leader drops one that nobody reads.
func (a *app) copyCaptures(ctx context.Context, captures []capture, store blob.Store) ([]backedUp, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	draw, remove := a.Progress()
	defer remove()
	var mu sync.Mutex
	var allDone, allTotal int64
	copies := parallel(len(captures), func(i int) backedUp {
		var lastDone, lastTotal int64
		h, o, err := a.copyCapture(ctx, captures[i], store, func(done, total int64) {
			mu.Lock()
			defer mu.Unlock()
			allDone, allTotal = allDone+done-lastDone, allTotal+total-lastTotal
			lastDone, lastTotal = done, total
			draw(allDone, allTotal)
		})
		if err != nil {
			cancel(err)
			return backedUp{}
		}
		return backedUp{Location: h.Location(), Point: o.Last, Bytes: o.Size, Encrypted: captures[i].encrypted()}
	})
	return copies, context.Cause(ctx)
}

// parallel returns the results of n concurrent calls.
func parallel[T any](n int, call func(i int) T) []T {
	results := make([]T, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { results[i] = call(i) })
	}
	running.Wait()
	return results
}
