package kv

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"diskv/kv/internal/command"
	"diskv/shard"
)

// A sharded cluster refuses some calls that a plain group executes, such as those with keys in several hash slots
// (CROSSSLOT). The conversion cannot be undone, so the operator must know before it whether the applications make such
// calls. A plain group therefore counts them, with an example of each kind.

// Misfit describes the calls of one command that a plain group has executed, and a sharded cluster
// would refuse.
type Misfit struct {
	Command string
	Reason  string
	Calls   int64
	Last    int64    // date of the last call, in ms since the Unix epoch
	Example []string // keys of a recent call, or its database

	sampled int64 // date of the example
}

// ImportPrefix begins the names of the drafts of an import, and is the first key of its transactions
// in a plain group. An import adapts to a sharded cluster, so a command with such a first key does not count.
const ImportPrefix = "diskv-import:"

// The reasons for a refusal, beside those of [command.Env].
const (
	crossesShards = "keys in several shards"
	undeclaredKey = "script uses a key outside the shard of its declared keys"
	coversAllKeys = "script uses a command on all keys"
	noClusterFlag = "script has the flag no-cluster"
)

// clusterCheck counts the calls that a cluster would refuse. Commands on one key in database 0 never reach it.
// Its dates are in ms since the Unix epoch.
type clusterCheck struct {
	byKind map[callKind]*Misfit
	since  time.Duration // see MisfitsCover; 0: not asked yet

	// Commands in other databases need no look-up, because most have one key.
	databaseCalls, databaseLast int64
	database                    uint8
}

type callKind struct {
	spec   *Spec
	reason string
}

const (
	// exampleLife is the time in ms after which a kind gets a new example.
	exampleLife = int64(time.Minute / time.Millisecond)
	// maxExample is the number of bytes that an example keeps of a key.
	maxExample = 128
)

// Misfits returns these calls since [Store.ResetCounts], by command. Every member sees all writes,
// but only its own reads.
func (s *Store) Misfits() (all []Misfit) {
	for m := range maps.Values(s.stats.clusterCheck.byKind) {
		all = append(all, *m)
	}
	if m := &s.stats.clusterCheck; m.databaseCalls > 0 {
		all = append(all, Misfit{Command: "select", Reason: command.OtherDatabase, Calls: m.databaseCalls, Last: m.databaseLast, Example: []string{strconv.Itoa(int(m.database))}})
	}
	slices.SortFunc(all, func(a, b Misfit) int {
		return cmp.Or(cmp.Compare(a.Command, b.Command), cmp.Compare(a.Reason, b.Reason))
	})
	return all
}

// MisfitsCover returns the time for which this store has counted these calls, from the first call since
// its creation or [Store.ResetCounts]. now is the process's uptime.
func (s *Store) MisfitsCover(now time.Duration) time.Duration {
	s.stats.clusterCheck.since = cmp.Or(s.stats.clusterCheck.since, now)
	return now - s.stats.clusterCheck.since
}

func (*storeEnv) CountClusterRefusal(c *command.Call, reason string, arg []byte) {
	recordForCluster(c, reason, func() [][]byte { return [][]byte{arg} })
}

// recordForCluster counts a running call that a cluster would refuse.
func recordForCluster(c *command.Call, reason string, example func() [][]byte) {
	s := storeOf(c)
	s.stats.clusterCheck.record(c.Spec, reason, c.Now+s.wallOffset, example)
	if s.trial.holding {
		s.trial.misfits = append(s.trial.misfits, callKind{c.Spec, reason})
	}
}

// takeBack undoes the count of a call that will run again.
func (k *clusterCheck) takeBack(kind callKind) {
	m := k.byKind[kind]
	if m == nil {
		return // the counts were reset during a pause
	}
	m.Calls--
	if m.Calls == 0 {
		delete(k.byKind, kind)
	}
}

// record counts a call. It calls example only now and then.
func (k *clusterCheck) record(spec *Spec, reason string, date int64, example func() [][]byte) {
	kind := callKind{spec, reason}
	m := k.byKind[kind]
	if m == nil {
		m = &Misfit{Command: sentName(spec), Reason: reason}
		if k.byKind == nil {
			k.byKind = make(map[callKind]*Misfit)
		}
		k.byKind[kind] = m
	}
	m.Calls++
	m.Last = max(m.Last, date)
	if m.Calls > 1 && m.Last < m.sampled+exampleLife {
		return
	}
	m.sampled, m.Example = m.Last, nil
	for _, word := range example() {
		m.Example = append(m.Example, string(command.Cut(word, maxExample)))
	}
}

// sentName returns the command that the client has sent.
func sentName(spec *Spec) string {
	switch {
	case command.IsTransaction(spec):
		return "exec"
	case spec.Name == "diskv.watch":
		return "watch"
	}
	return spec.Name
}

// recordAdmitted counts an admitted command that has keys in several shards, or another database than 0.
func (k *clusterCheck) recordAdmitted(cmd *Command, a *admission, date int64) {
	if a.Spec == nil || bytes.HasPrefix(a.Key, []byte(ImportPrefix)) {
		return // refused, or of an import
	}
	if !inspects(a.Spec) {
		k.recordDatabase(cmd.DB, date)
	}
	if a.Crossed {
		k.record(a.Spec, crossesShards, date, func() [][]byte { return crossing(a.Spec.Keys(cmd.Args)) })
	}
}

// inspects reports whether a command is one of those with which import, compare and a standby look into every
// database. They adapt to a cluster. An application that uses a database also sends other commands, and those count.
func inspects(spec *Spec) bool {
	switch spec.Name {
	case "ft._list", "ft.info", "scan", "dump", "pexpiretime":
		return true
	}
	return false
}

func (k *clusterCheck) recordDatabase(db uint8, date int64) {
	if db != 0 {
		k.databaseCalls = k.databaseCalls + 1
		k.databaseLast = max(k.databaseLast, date)
		k.database = db
	}
}

// recordWaiter counts a blocking command, which may never reach the log.
func (k *clusterCheck) recordWaiter(w *Waiter, date int64) {
	k.recordDatabase(w.Command.DB, date)
	if pair := crossing(w.keys); pair != nil {
		spec, _ := Find(w.Command.Args)
		k.record(spec, crossesShards, date, func() [][]byte { return pair })
	}
}

// checkDeclared counts a command of a script in a plain group, if its keys could lie in another group
// than the declared ones.
func (h *scriptHost) checkDeclared(a *admission, args [][]byte) {
	if h.keyed && !a.Crossed && a.Shard == h.shard {
		return
	}
	recordForCluster(h.outer, undeclaredKey, func() [][]byte {
		if !h.keyed {
			return [][]byte{a.Key}
		}
		return crossing(append([][]byte{h.outer.Args[3]}, a.Spec.Keys(args)...))
	})
}

// crossing returns the first key and one in another shard, or nil.
func crossing(keys [][]byte) [][]byte {
	if len(keys) < 2 {
		return nil
	}
	first := shard.Of(keys[0])
	for _, key := range keys[1:] {
		if shard.Of(key) != first {
			return [][]byte{keys[0], key}
		}
	}
	return nil
}
