package kv

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
)

// A move from Redis needs a group that is the replica of a running server. But only the leader has the
// connection, and it may change at any moment. So the leader proposes what the source sends as numbered steps,
// and the position in the stream is part of the state. The state takes only the next step of the newest link.
// Otherwise a deposed leader could apply a command twice.
//
// While a group follows a source, only the source changes its keys: clients get READONLY, nothing expires, and
// nothing is evicted. A full copy is staged in a second store. Ordinary commands fill it, and no client sees
// it. It counts toward the memory of the group, and images contain it. If both do not fit, a step discards the old
// keys, and clients get LOADING until a copy is whole.
// So a standby whose load is interrupted has no keys until its source sends another copy.

// replicaOf is the state of REPLICAOF. replicaof_apply.go executes the commands of the source.
type replicaOf struct {
	link   upstream.State
	move   switchover.State // of diskvctl migrate
	staged *Store           // the full copy that is arriving; nil: none
}

// replicaHost executes the commands in the steps of a link. A refusal stops the link.
type replicaHost interface {
	// newCopy returns an empty store for a full copy.
	newCopy() *Store
	// stage executes the commands of a step in that store.
	stage(step *upstream.Step) (refusal string)
	// discardKeys drops the live keys.
	discardKeys(step *upstream.Step) (refusal string)
	// switchToCopy replaces the live data by the copy.
	switchToCopy(step *upstream.Step) (refusal string)
	// applyLive executes the commands of a step on the live keys, and advances the selected database and the offset.
	applyLive(step *upstream.Step, db *uint8, offset *int64) *linkError
}

// following reports whether the keys belong to a source.
func (r *replicaOf) following() bool { return r.link.Following() }

// readOnly reports whether clients, expiry and eviction must leave the keys alone.
func (r *replicaOf) readOnly() bool { return r.following() || r.move.Phase.Frozen() }

// withholds reports whether a command must wait for a copy, because it would miss the discarded keys.
func (r *replicaOf) withholds(a *admission) bool { return r.link.Copies.Awaited && a.SeesKeys() }

// stagedMemory returns the part of [Store.Memory] that the copy takes.
func (r *replicaOf) stagedMemory() int64 {
	if r.staged == nil {
		return 0
	}
	return r.staged.Memory()
}

// stagedResident is [Store.resident] for the copy, which has the settings of its group.
func (r *replicaOf) stagedResident() int64 {
	if r.staged == nil || r.staged.setup.settings.ValuesOnDisk == 0 {
		return r.stagedMemory()
	}
	return r.stagedMemory() - r.staged.space.Spillable.Spared()
}

func (r *replicaOf) dropUnusedCopy() {
	if r.link.Phase != upstream.Copying {
		r.staged = nil
	}
}

// apply executes a step at a date in ms, if it is the next one. taken is false if nothing has changed. The
// refusal is empty if the step took effect as a whole.
func (r *replicaOf) apply(step *upstream.Step, level release.Level, date int64, host replicaHost) (taken bool, refusal string) {
	st := &r.link
	if !st.Accepts(step) && (level < release.LenientFollowing || !st.Resumes(step)) {
		return false, errStaleStep
	}
	st.Steps++
	if level >= release.CopyLog {
		st.CountCopy(step)
	}
	refusal = r.takeStep(step, date, host)
	if refusal != "" {
		st.Disconnect(upstream.Stopped, upstream.Line(refusal))
		refusal = "ERR " + st.Problem
	}
	r.dropUnusedCopy()
	return true, refusal
}

// errStaleStep answers a step that is not the next one of the newest link.
const errStaleStep = "STALELINK the step is not the next one of the group's link to its source"

// takeStep changes the state for the next step. A refusal stops the import.
func (r *replicaOf) takeStep(step *upstream.Step, date int64, host replicaHost) (refusal string) {
	st := &r.link
	if step.Kind >= upstream.Continue {
		st.HeardAt = date
	}
	switch step.Kind {
	case upstream.Claim:
		st.Link, st.Steps = st.Link+1, 0
		st.Disconnect(upstream.Connecting, st.Problem)
	case upstream.Down:
		st.Disconnect(upstream.Connecting, upstream.Line(step.Text))
	case upstream.Stop:
		st.Disconnect(upstream.Stopped, upstream.Line(step.Text))
	case upstream.Meet:
		st.Siblings = step.Text
	case upstream.Continue:
		st.Phase = upstream.Streaming
		st.Problem = ""
		st.ID = step.Text
		st.Ahead = step.Size
		st.PartialSyncs++
	case upstream.Begin:
		if r.move.Phase.KeepsData() {
			return errKeepsData
		}
		st.Phase, st.Problem = upstream.Copying, ""
		st.Copy = upstream.Copy{Position: upstream.Position{ID: step.Text, Offset: step.Offset}, Size: step.Size}
		r.staged = host.newCopy()
	case upstream.Load:
		st.Copy.Loaded = step.Offset
		refusal = host.stage(step)
	case upstream.Switch:
		refusal = host.switchToCopy(step)
		if refusal == "" {
			st.Phase = upstream.Streaming
			st.Position = st.Copy.Position
			st.Copy = upstream.Copy{}
			st.DB, st.Ahead = uint8(step.Offset), step.Size
			st.FullCopies++
			st.Copies.Awaited = false
		}
	case upstream.Discard:
		refusal = host.discardKeys(step)
		if refusal == "" {
			st.Position, st.Copies.Awaited = upstream.Position{}, st.Copies.Begun > 0
		}
	case upstream.Apply:
		st.Ahead = step.Size
		refusal = r.applyStream(step, host)
	}
	return refusal
}

// applyStream executes the units of a step on the live keys.
func (r *replicaOf) applyStream(step *upstream.Step, host replicaHost) (refusal string) {
	st := &r.link
	o := host.applyLive(step, &st.DB, &st.Offset)
	if o == nil {
		return ""
	}
	if o.lasting {
		st.ID = ""
	}
	return fmt.Sprintf("at offset %d of the stream, %s", st.Offset, o.text)
}

// bytes returns the size of the records in an image.
func (r *replicaOf) bytes() int64 {
	n := r.link.Bytes() + r.move.Bytes()
	if r.staged != nil {
		n += r.staged.Bytes()
	}
	return n
}

// replicaOfImage is a [replicaOf] at one moment.
type replicaOfImage struct {
	link   upstream.State
	move   switchover.State
	staged *Image // nil: none
}

func (r *replicaOf) image() replicaOfImage {
	m := replicaOfImage{link: r.link, move: r.move}
	if r.staged != nil {
		m.staged = r.staged.Image()
	}
	return m
}

// write adds the records of the source and of the move, unless the group has never had one, and those of the copy.
func (m *replicaOfImage) write(w *image.Writer) {
	if m.link != (upstream.State{}) {
		w.Record(image.Source, m.link.Append)
	}
	if m.move.Version != 0 {
		w.Record(image.Switchover, m.move.Append)
	}
	if m.staged != nil {
		w.Fail(m.staged.write(w.Staged()))
	}
}

// read reads one of these records. It passes those of the copy to the restorer that staged returns.
func (r *replicaOf) read(in *wire.Reader, kind byte, level release.Level, staged func() *restorer) {
	valid := true
	switch kind {
	case image.Source:
		expect(in, r.link == upstream.State{})
		r.link = upstream.ReadState(in)
		valid = r.link != (upstream.State{}) && r.link.DB < MaxDatabases && (r.link.Copies.Begun == 0 || level >= release.CopyLog)
	case image.Switchover:
		expect(in, r.move.Version == 0)
		r.move = switchover.ReadState(in)
		valid = level >= release.Switchover && r.move.Version != 0 && (r.move.Phase == switchover.None || r.move.Primary() == r.link.Address)
		valid = valid && (!r.move.Guarded || level >= release.GuardedWayBack)
	default:
		expect(in, r.link.Phase == upstream.Copying)
		if err := staged().record(in.Fixed(in.Len())); err != nil {
			in.Fail(err)
		}
	}
	if !valid {
		in.Fail(image.ErrEntry)
	}
}

var errStaged = errors.New("the staged copy is incomplete, or does not fit its group")

// finishRestore takes the copy, if the source has one under way, for a group at a slot.
func (r *replicaOf) finishRestore(staged *restorer, sharded bool, slot uint64) (err error) {
	switch {
	case r.following() && sharded:
		return errStaged
	case r.link.Phase != upstream.Copying:
		return nil
	case staged == nil:
		return errStaged
	}
	r.staged, err = staged.finish()
	if err != nil || r.staged.Sharded() || r.staged.Slot() > slot || r.link.Copy.DB >= MaxDatabases {
		return errStaged
	}
	return nil
}

// StagedKeys returns the number of keys of a full copy that is not visible yet.
func (s *Store) StagedKeys() int {
	if s.replicaOf.staged == nil {
		return 0
	}
	return s.replicaOf.staged.Keys()
}

const (
	errReadOnly       = "READONLY You can't write against a read only replica."
	errReadOnlyScript = "READONLY Can not run script with write flag on readonly replica"
	errLoading        = "LOADING Redis is loading the dataset in memory"
	errShardedSource  = "ERR a group of a sharded cluster cannot follow a source: use diskvctl import"
	// An empty primary would look healthy, and would empty its replicas, which may have the last data.
	errNoKeysToPromote = "ERR the group has dropped its keys for a full copy that is not whole yet, and would be empty: " +
		"wait for the copy, or first follow another server, such as a replica of this group or an empty one"
)

// Source returns the state of REPLICAOF. The caller must only read it.
func (s *Store) Source() *upstream.State { return &s.replicaOf.link }

// ForgetSource prepares the store for a restored group. The source would otherwise overwrite the
// restored data at once.
func (s *Store) ForgetSource() {
	s.replicaOf = replicaOf{}
}

// refusesWrites reports whether a script must leave the keys alone.
func refusesWrites(c *command.Call) bool { return storeOf(c).replicaOf.readOnly() && !c.FromSource }

// editsSource checks a command that changes the source, and reports whether it goes on. Such a
// command always runs alone, so it needs no entry in the journal.
func editsSource(c *command.Call) bool {
	switch {
	case len(c.Args[len(c.Args)-1]) > upstream.MaxText:
		c.Fail("ERR the value is too long")
	case c.Checking():
	case c.Env.Sharded():
		c.Fail(errShardedSource)
	default:
		return c.Going()
	}
	return false
}

// follow implements DISKV.FOLLOW host:port. An empty address ends the following, and a move in any phase.
func follow(c *command.Call) {
	if address := string(c.Args[1]); address != "" && !isHostAndPort(address) {
		c.Fail("ERR invalid address of a source")
		return
	}
	if !editsSource(c) {
		return
	}
	s := storeOf(c)
	if s.replicaOf.link.Copies.Awaited && len(c.Args[1]) == 0 {
		c.Fail(errNoKeysToPromote)
		return
	}
	if move := &s.replicaOf.move; move.Phase != switchover.None && len(c.Args[1]) == 0 {
		move.End()
		s.replicaOf.link.Login = upstream.Login{}
	} else if move.Phase != switchover.None && string(c.Args[1]) != move.Primary() {
		c.Fail(errMoveUnderWay)
		return
	}
	changed := s.replicaOf.link.Follow(string(c.Args[1]))
	if !changed && s.replicaOf.following() {
		c.Out = resp.AppendSimple(c.Out, "OK Already connected to specified master")
		return
	}
	s.replicaOf.staged = nil
	s.observers.waiters.reviewAll() // blocked writes get READONLY
	c.Space.AddEffect(s.replicaOf.link.Link ^ keyspace.Checksum(nil, c.Args[1])<<32)
	c.OK()
}

// isHostAndPort reports whether an address is one line that ends with a port.
func isHostAndPort(address string) bool {
	colon := strings.LastIndexByte(address, ':')
	_, err := strconv.ParseUint(address[colon+1:], 10, 16)
	return colon > 0 && err == nil && address == upstream.Line(address)
}

// changeLogin implements DISKV.SOURCELOGIN USER name | PASSWORD password | TLS yes|no. It holds from
// the next connection on.
func changeLogin(c *command.Call) {
	if !editsSource(c) {
		return
	}
	login, value := &storeOf(c).replicaOf.link.Login, c.Args[2]
	switch {
	case command.Is(c.Args[1], "USER"):
		login.User = string(value)
	case command.Is(c.Args[1], "PASSWORD"):
		login.Password = string(value)
	case command.Is(c.Args[1], "TLS") && (command.Is(value, "YES") || command.Is(value, "NO")):
		login.TLS = command.Is(value, "YES")
	default:
		c.Fail(command.ErrSyntax)
		return
	}
	c.Space.AddEffect(keyspace.Checksum(c.Args[1], nil)) // digests appear in logs, so the value stays out
	c.OK()
}

// errorText returns the text of an error reply, or nothing for another reply.
func errorText(reply []byte) string {
	if !failedAt(reply, 0) {
		return ""
	}
	return strings.TrimSpace(string(reply[1:]))
}

// Switchover returns the state of diskvctl migrate. The caller must only read it.
func (s *Store) Switchover() *switchover.State { return &s.replicaOf.move }

const (
	errMoveUnderWay = "ERR diskvctl migrate has named the source: name another one with diskvctl migrate start, or end the move with REPLICAOF NO ONE"
	errKeepsData    = "the source cannot continue the history that the group has handed back, so it may lack writes that the group holds: " +
		"compare both, and then take a full copy with diskvctl migrate start"
)

// editSwitchover implements DISKV.SWITCHOVER phase edit. The phase is only for readers of the log, who do
// not see the edit with its passwords. The command always runs alone, so it needs no entry in the journal.
func editSwitchover(c *command.Call) {
	if c.Checking() || !c.Spend(len(c.Args[2])) {
		return
	}
	switch e, err := switchover.DecodeEdit(c.Args[2]); {
	case err != nil:
		c.Fail("ERR " + err.Error())
	case e.Guarded && !c.Has(release.GuardedWayBack):
		c.Fail(release.TooNew("--keep-way-back", release.GuardedWayBack, c.Level))
	case e.Source != "" && !isHostAndPort(e.Source):
		c.Fail("ERR invalid address of a source")
	case c.Env.Sharded():
		c.Fail(errShardedSource)
	default:
		applySwitchover(c, &e)
	}
}

func applySwitchover(c *command.Call, e *switchover.Edit) {
	s := storeOf(c)
	move := &s.replicaOf.move
	e.PasswordBlind = c.Has(release.BackupsWithoutPasswords)
	forks, refusal := move.Apply(e, &s.replicaOf.link, s.feed.image().end, s.space.Slot)
	if refusal != "" {
		c.Fail(refusal)
		return
	}
	if forks {
		s.feed.fork(backlog.Position{ID: move.Heir, Offset: move.Fork.Offset}, s.feedFacts())
	}
	s.replicaOf.dropUnusedCopy()
	if s.replicaOf.readOnly() {
		s.observers.waiters.reviewAll() // blocked writes get READONLY
	}
	c.Space.AddEffect(move.Version<<8 ^ uint64(move.Phase) ^ keyspace.Checksum(nil, []byte(move.Source))<<32)
	c.OK()
}
