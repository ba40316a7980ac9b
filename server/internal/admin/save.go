package admin

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/redisdata"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/guard"
	"diskv/server/node"
)

// saveCommands are commands about this member's own snapshots and its end.
var saveCommands = []Command{
	{Spec: &kv.Spec{Name: "lastsave", Arity: 1, Flags: kv.InAdmin | kv.Loading | kv.Stale | kv.Fast, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Tips: "nondeterministic_output", Summary: "Returns the time of the newest snapshot."}, Run: (*Service).lastSave},
	{Spec: &kv.Spec{Name: "save", Arity: 1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "1.0.0", Complexity: "O(N) where N is the number of keys.",
		Summary: "Takes a snapshot and waits for it."}, Run: caughtUp(patiently, (*Service).save)},
	{Spec: &kv.Spec{Name: "bgsave", Arity: -1, Flags: kv.Admin | kv.NoScript, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Syntax: "[SCHEDULE]", Summary: "Has a snapshot taken."}, Run: caughtUp(patiently, (*Service).bgSave)},
	{Spec: &kv.Spec{Name: "bgrewriteaof", Arity: 1, Flags: kv.Admin | kv.NoScript, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Has a snapshot taken, which is what makes the log shorter."}, Run: caughtUp(patiently, (*Service).bgRewriteAOF)},
	{Spec: &kv.Spec{Name: "shutdown", Arity: -1, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Syntax: "[([NOSAVE|SAVE] [NOW] [FORCE] [SAFE] [FAILOVER])|ABORT]", Summary: "Stops this member, as SIGTERM does."}, Run: (*Service).shutdown},
}

func (s *Service) lastSave(c Conn, _ [][]byte) {
	st, err := s.Node.Status()
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	s.findStaleFiles()
	replyInt(c, s.lastSaved(st))
}

// lastSaved returns the Unix time of LASTSAVE. Backup scripts wait until it rises, also if nothing was new. Then they
// copy the dump, so the time of a stale one counts.
func (s *Service) lastSaved(st node.Status) int64 {
	return cmp.Or(s.staleSince.Load(), max(s.Node.LastSaved(st).Unix(), s.confirmed.at(&st.Files)))
}

// findStaleFiles returns the files of Redis that a backup job would copy after a save, although no save renews them. It notes
// their time for INFO, which must answer while the disk hangs.
func (s *Service) findStaleFiles() redisdata.Files {
	name, _ := s.texts.get("dbfilename")
	stale := s.opts.RedisData(name)
	var since int64
	if stale != nil {
		since = 1 // the file may have just gone, or have no date
		if info, err := os.Stat(stale[0]); err == nil {
			since = max(since, info.ModTime().Unix())
		}
	}
	s.staleSince.Store(since)
	return stale
}

// checkNoStaleFiles returns the error of a request to save while there are such files.
func (s *Service) checkNoStaleFiles() error {
	stale := s.findStaleFiles()
	if stale == nil {
		return nil
	}
	move, _ := stale.MoveAside()
	return fmt.Errorf("%s holds old data of Redis, and diskv never writes that file: back up with diskvctl backup or redis-cli --rdb, "+
		"and move it aside: %s", stale[0], move)
}

// confirmation counts a request to save that has found nothing new as a save, once a scrub has verified the snapshot.
type confirmation struct {
	mu               sync.Mutex
	scrub            uint64 // the number of that scrub; 0: none is awaited
	asked, confirmed int64  // Unix times of the request for it, and of the last confirmed one
}

// ask starts the scrub for a request.
func (c *confirmation) ask(g *guard.Guard) (scrub uint64, err error) {
	c.at(new(g.Status()))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked = time.Now().Unix()
	c.scrub, err = g.Scrub()
	return c.scrub, err
}

// at takes the outcome of the awaited scrub, and returns the time of the last confirmed request.
func (c *confirmation) at(files *guard.Status) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ended, err := files.Scrubbed(c.scrub); c.scrub != 0 && ended && err == nil {
		c.confirmed = c.asked
		c.scrub = 0
	}
	return c.confirmed
}

// saving is a request for a snapshot with all executed commands.
type saving struct {
	slot  paxos.Slot // that the snapshot must cover
	scrub uint64     // verifies a snapshot that already does; 0: a new one is written
}

// errSaving refuses a request while an older snapshot is being written.
var errSaving = errors.New("a snapshot is being written")

// beginSave has a snapshot written, or the present one verified.
func (s *Service) beginSave() (request saving, err error) {
	if err := s.checkNoStaleFiles(); err != nil {
		return request, err
	}
	var current, taking bool
	err = s.Node.Do(func(r *replica.Replica) {
		st := r.Status()
		request.slot = st.Begun
		current = st.Snapshot.Slot >= st.Begun
		if !current {
			taking = r.TakeSnapshot()
		}
	})
	switch {
	case err != nil:
	case current:
		request.scrub, err = s.confirmed.ask(s.Node.Guard())
	case !taking:
		err = errSaving
	}
	return request, err
}

// saved reports whether a request has ended, and how.
func (s *Service) saved(request saving) (ended bool, _ error) {
	var st replica.Status
	if err := s.Node.Do(func(r *replica.Replica) { st = r.Status() }); err != nil {
		return true, err
	}
	files := s.Node.Guard().Status()
	switch {
	case request.scrub != 0 || files.Damaged():
		return files.Scrubbed(request.scrub)
	case st.Snapshot.Slot >= request.slot:
		return true, nil
	case !st.Saving:
		return true, errNotSaved
	}
	return false, nil
}

var errNotSaved = errors.New("the snapshot could not be written: see the log of this member")

// save implements SAVE. Only its own connection waits for the snapshot.
func (s *Service) save(c Conn, _ [][]byte) {
	var request saving
	ended, err := false, errSaving
	c.AwaitWork(0, func() bool {
		request, err = s.beginSave()
		return !errors.Is(err, errSaving) || s.Node.Guard().Status().RepairError != ""
	})
	if err == nil {
		c.AwaitWork(0, func() bool {
			ended, err = s.saved(request)
			return ended
		})
	}
	switch {
	case err != nil && !errors.Is(err, errSaving):
		c.Fail("ERR " + err.Error())
	case !ended:
		c.Fail("ERR " + errNotSaved.Error())
	default:
		replyOK(c)
	}
}

// bgSave implements BGSAVE [SCHEDULE].
func (s *Service) bgSave(c Conn, args [][]byte) {
	if len(args) > 2 || len(args) == 2 && !strings.EqualFold(string(args[1]), "SCHEDULE") {
		c.Fail(errSyntax)
		return
	}
	s.takeSnapshot(c, "Background saving started", "ERR Background save already in progress")
}

func (s *Service) bgRewriteAOF(c Conn, _ [][]byte) {
	s.takeSnapshot(c, "Background append only file rewriting started", "ERR Background append only file rewriting already in progress")
}

func (s *Service) takeSnapshot(c Conn, begun, busy string) {
	_, err := s.beginSave()
	switch {
	case errors.Is(err, errSaving):
		c.Fail(busy)
	case err != nil:
		c.Fail("ERR " + err.Error())
	default:
		c.Reply(resp.AppendSimple(nil, begun))
	}
}
