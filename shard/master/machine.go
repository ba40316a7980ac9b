package master

import (
	"fmt"

	"diskv/internal/redis/resp"
	"diskv/internal/state/groupopt"
	"diskv/shard"
)

// Error codes for callers: the first word of the reply.
const (
	// CodeConfigChanged means that the config after IF is not the newest. The
	// change was not made.
	CodeConfigChanged = "CONFIGCHANGED"
	// CodeNotYet means that the config does not exist yet.
	CodeNotYet = "NOTYET"
	// CodeCompacted means that the config was dropped, because no group needs
	// it any more.
	CodeCompacted = "COMPACTED"
)

// MaxKept limits the configs that are kept for lagging groups. At the limit,
// the shardmasters refuse all changes except new addresses and forfeits. All
// replicas must use the same limit, so a change needs a new format version.
const MaxKept = 1024

// Machine holds the configs and the groups' progress through them.
//
// Invariants:
//  1. kept holds the configs from number first to newest, without gaps
//  2. the members in the table are the groups of newest, with the same servers
//  3. no group needs a config below first
//  4. every config is valid ([shard.Config.Check])
//  5. while there are groups, every shard has an owner
type Machine struct {
	first  uint64   // number of kept[0]
	kept   [][]byte // encoded configs, immutable; never empty
	newest *shard.Config
	groups []group // ascending by id
	// retired holds the replaced incarnations of groups, the newest last. If
	// one comes back, it must serve nothing. Images share the slice.
	retired []retired
	options groupopt.Stored
	// newImages says that the group has reached [release.FourthImages].
	newImages bool

	slot    uint64
	logTime int64 // ns since the Unix epoch
	work    int64 // of this process; no part of the state
}

// workCommand is about the time of a command in ns. Most commands visit every shard.
const workCommand = 16 * shard.Count

// Work returns about the time that Apply and Query have taken so far, in ns.
func (m *Machine) Work() int64 { return m.work }

// GroupOptions returns the options that the shardmasters share. Only the log and a restore may change them.
func (m *Machine) GroupOptions() *groupopt.Stored { return &m.options }

// New returns a machine with config 0.
func New() *Machine {
	m := &Machine{newest: &shard.Config{}}
	m.keep(m.newest)
	return m
}

// Begin starts the batch at slot. logTime is in ns since the Unix epoch. If it
// is earlier than that of the last batch, the log time stays.
func (m *Machine) Begin(slot uint64, logTime int64) {
	m.slot = slot
	m.logTime = max(m.logTime, logTime)
}

// Slot returns the slot of the last Begin.
func (m *Machine) Slot() uint64 { return m.slot }

// SetWallOffset does nothing, because no command of a shardmaster has a date.
func (*Machine) SetWallOffset(int64) {}

// LogTime returns the log time, in ns since the Unix epoch.
func (m *Machine) LogTime() int64 { return m.logTime }

// Newest returns the newest config. It is immutable, so any goroutine may read
// it.
func (m *Machine) Newest() *shard.Config { return m.newest }

// Kept returns the number of kept configs.
func (m *Machine) Kept() int { return len(m.kept) }

// Apply executes a command from [Prepare] in log order, and appends its reply
// to dst in RESP3. An invalid or refused command changes nothing and gets an
// error reply, which is the same on every replica.
func (m *Machine) Apply(dst, encoded []byte) []byte {
	m.work += workCommand
	if groupopt.IsEdit(encoded) {
		return m.options.Apply(dst, encoded)
	}
	c, err := decodeCommand(encoded)
	if err != nil {
		return resp.AppendError(dst, "ERR malformed command in the log: "+err.Error())
	}
	text := ""
	switch c.op {
	case opJoin, opLeave, opMove, opBalance, opForfeit:
		text = m.change(c)
	case opPassed:
		text = m.passed(c)
	case opReaddress:
		text = m.readdress(c)
	case opQuery, opGroups, opStanding:
		text = "ERR internal error: a read cannot go through the log"
	}
	if text != "" {
		return resp.AppendError(dst, text)
	}
	return resp.AppendInt(dst, int64(m.newest.Num))
}

// Query executes a read from [Prepare], and appends its reply to dst in RESP3.
// ok is always true, because no reply depends on the time.
func (m *Machine) Query(dst []byte, _ int64, query []byte) (reply []byte, ok bool) {
	m.work += workCommand
	c, err := decodeCommand(query)
	switch {
	case err != nil:
		return resp.AppendError(dst, "ERR malformed query: "+err.Error()), true
	case c.op == opGroups:
		return m.appendGroups(dst), true
	case c.op == opStanding:
		return m.appendStanding(dst, c), true
	case c.op != opQuery:
		return resp.AppendError(dst, "ERR internal error: not a read"), true
	}
	if reply, ok := m.config(dst, c); ok {
		return reply, true
	}
	return resp.AppendError(dst, fmt.Sprintf("%s the newest config is %d, there is no config %d yet", CodeNotYet, m.newest.Num, c.num)), true
}

// Known is Query for any replica, even a follower. It answers only queries for
// a numbered config whose answer can never change. Otherwise ok is false and
// dst is unchanged.
func (m *Machine) Known(dst, query []byte) (reply []byte, ok bool) {
	c, err := decodeCommand(query)
	if err != nil || c.op != opQuery || !c.numbered {
		return dst, false
	}
	return m.config(dst, c)
}

// config answers a query for an existing or dropped config.
func (m *Machine) config(dst []byte, c command) (reply []byte, ok bool) {
	if !c.numbered {
		c.num = m.newest.Num
	}
	switch {
	case c.num > m.newest.Num:
		return dst, false
	case c.num < m.first:
		return resp.AppendError(dst, fmt.Sprintf("%s config %d was dropped when every group had passed it; the oldest retained config is %d",
			CodeCompacted, c.num, m.first)), true
	}
	return resp.AppendBulk(dst, m.kept[c.num-m.first]), true
}

// check panics if an invariant is violated. That is a bug in this program, and
// continuing would spread the damage.
func (m *Machine) check() {
	if err := m.fault(); err != nil {
		panic("shardmaster: " + err.Error())
	}
}

// fault returns the first violated invariant.
func (m *Machine) fault() error {
	if len(m.kept) == 0 || m.first+uint64(len(m.kept))-1 != m.newest.Num {
		return fmt.Errorf("%d configs from %d on, the newest is %d", len(m.kept), m.first, m.newest.Num)
	}
	if err := m.newest.Check(); err != nil {
		return err
	}
	if need := m.oldestNeeded(); need < m.first {
		return fmt.Errorf("config %d is needed, the oldest retained config is %d", need, m.first)
	}
	if err := m.tableFault(); err != nil {
		return err
	}
	for id, owner := range m.newest.Owner {
		if owner == 0 && len(m.newest.Groups) > 0 {
			return fmt.Errorf("shard %d has no owner", id)
		}
	}
	return nil
}
