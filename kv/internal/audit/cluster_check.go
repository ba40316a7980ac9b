package audit

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/request"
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
	UndeclaredKey = "script uses a key outside the shard of its declared keys"
	CoversAllKeys = "script uses a command on all keys"
	NoClusterFlag = "script has the flag no-cluster"
)

// ClusterCheck counts the calls that a cluster would refuse. Commands on one key in database 0 never reach it.
// Its dates are in ms since the Unix epoch. The zero value is ready.
type ClusterCheck struct {
	byKind map[CallKind]*Misfit
	since  time.Duration // see Cover; 0: not asked yet

	// Commands in other databases need no look-up, because most have one key.
	databaseCalls, databaseLast int64
	database                    uint8
}

// CallKind is a command with a reason for its refusal.
type CallKind struct {
	Spec   *command.Spec
	Reason string
}

const (
	// exampleLife is the time in ms after which a kind gets a new example.
	exampleLife = int64(time.Minute / time.Millisecond)
	// maxExample is the number of bytes that an example keeps of a key.
	maxExample = 128
)

// Misfits returns the counted calls, by command.
func (k *ClusterCheck) Misfits() (all []Misfit) {
	for _, m := range k.byKind {
		all = append(all, *m)
	}
	if k.databaseCalls > 0 {
		all = append(all, Misfit{Command: "select", Reason: command.OtherDatabase, Calls: k.databaseCalls, Last: k.databaseLast, Example: []string{strconv.Itoa(int(k.database))}})
	}
	slices.SortFunc(all, func(a, b Misfit) int {
		return cmp.Or(cmp.Compare(a.Command, b.Command), cmp.Compare(a.Reason, b.Reason))
	})
	return all
}

// Cover returns the time since its own first call, for which the check has counted at least. now is the process's uptime.
func (k *ClusterCheck) Cover(now time.Duration) time.Duration {
	k.since = cmp.Or(k.since, now)
	return now - k.since
}

// RecordCall counts a running call that a cluster would refuse. It takes that back if a dry run is dropped.
func (k *ClusterCheck) RecordCall(c *command.Call, held *exec.Held, reason string, example func() [][]byte) {
	kind := CallKind{Spec: c.Spec, Reason: reason}
	k.Record(kind, c.Now+c.Env.WallOffset(), example)
	if held.Holding() {
		held.OnDrop(func() { k.TakeBack(kind) })
	}
}

// TakeBack undoes the count of a call that will run again.
func (k *ClusterCheck) TakeBack(kind CallKind) {
	m := k.byKind[kind]
	if m == nil {
		return // the counts were reset during a pause
	}
	m.Calls--
	if m.Calls == 0 {
		delete(k.byKind, kind)
	}
}

// Record counts a call. It calls example only now and then.
func (k *ClusterCheck) Record(kind CallKind, date int64, example func() [][]byte) {
	m := k.byKind[kind]
	if m == nil {
		m = &Misfit{Command: sentName(kind.Spec), Reason: kind.Reason}
		if k.byKind == nil {
			k.byKind = make(map[CallKind]*Misfit)
		}
		k.byKind[kind] = m
	}
	m.Calls++
	m.Last = max(m.Last, date)
	if m.Calls > 1 && m.Last < m.sampled+exampleLife {
		return
	}
	m.sampled = m.Last
	m.Example = nil
	for _, word := range example() {
		m.Example = append(m.Example, string(command.Cut(word, maxExample)))
	}
}

// sentName returns the command that the client has sent.
func sentName(spec *command.Spec) string {
	switch {
	case command.IsTransaction(spec):
		return "exec"
	case spec.Name == "diskv.watch":
		return "watch"
	}
	return spec.Name
}

// RecordAdmitted counts an admitted command that has keys in several shards, or another database than 0.
func (k *ClusterCheck) RecordAdmitted(cmd *request.Command, a *request.Admission, date int64) {
	if a.Spec == nil || bytes.HasPrefix(a.Key, []byte(ImportPrefix)) {
		return // refused, or of an import
	}
	if !inspects(a.Spec) {
		k.recordDatabase(cmd.DB, date)
	}
	if a.Crossed {
		k.Record(CallKind{a.Spec, crossesShards}, date, func() [][]byte { return Crossing(a.Spec.Keys(cmd.Args)) })
	}
}

// inspects reports whether a command is one of those with which import, compare and a standby look into every
// database. They adapt to a cluster. An application that uses a database also sends other commands, and those count.
func inspects(spec *command.Spec) bool {
	switch spec.Name {
	case "ft._list", "ft.info", "scan", "dump", "pexpiretime":
		return true
	}
	return false
}

func (k *ClusterCheck) recordDatabase(db uint8, date int64) {
	if db != 0 {
		k.databaseCalls++
		k.databaseLast = max(k.databaseLast, date)
		k.database = db
	}
}

// RecordWaiter counts a blocking command, which may never reach the log.
func (k *ClusterCheck) RecordWaiter(table *request.Table, cmd *request.Command, keys [][]byte, date int64) {
	k.recordDatabase(cmd.DB, date)
	if pair := Crossing(keys); pair != nil {
		spec, _ := table.Find(cmd.Args)
		k.Record(CallKind{spec, crossesShards}, date, func() [][]byte { return pair })
	}
}

// Crossing returns the first key and one in another shard, or nil.
func Crossing(keys [][]byte) [][]byte {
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
