package history

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"diskv/datadir/inspect"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// Position names a write. A slot holds the commands of many clients, and N counts them from 1. Expiry at the
// start of a slot has N 0.
type Position struct {
	Slot uint64
	N    int
}

// String returns SLOT.N.
func (p Position) String() string { return fmt.Sprintf("%d.%d", p.Slot, p.N) }

// Compare has the order of the log.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Slot, q.Slot), cmp.Compare(p.N, q.N))
}

// Cause is the reason for a write.
type Cause = kv.Cause

// The causes.
const (
	ByClient  = kv.ByClient
	Expiry    = kv.ByExpiry
	Eviction  = kv.ByEviction
	ShardMove = kv.ByShardMove
	IndexDrop = kv.ByIndexDrop
	Upstream  = kv.BySource
)

// Change is the result of a write for one key. It stays valid after the replay has gone on.
type Change = kv.Change

// Client is a connection as the log names it. It is zero below feature level 0.5, and with the setting log-clients off.
type Client struct {
	Addr, Name string
	Deleter    bool // its connection had only deleted keys so far
}

// String returns the address, and the name in parentheses.
func (c Client) String() string {
	if c.Name == "" {
		return c.Addr
	}
	return fmt.Sprintf("%s (%s)", c.Addr, Quote([]byte(c.Name)))
}

// author is the command behind a write.
type author struct {
	// Origin is the position of the write, but for an [IndexDrop] that of its FT.DROPINDEX.
	Origin Position
	// User is empty unless a client has sent the command.
	User    string
	Client  Client
	Session string // of an exactly-once operation

	sent time.Time // the date of Origin
	args [][]byte
}

// authorOf describes a command, which may be nil. The result aliases its arguments.
func authorOf(p Position, date time.Time, cmd *kv.Command) author {
	a := author{Origin: p, sent: date}
	if cmd == nil {
		return a
	}
	a.args = cmd.Args
	if cmd.User != kv.Member {
		a.User = cmp.Or(cmd.User, "default")
	}
	a.Client = Client{cmd.Client.Addr(), cmd.Client.Name(), cmd.Client.IsDeleter()}
	if cmd.Session.IsValid() {
		a.Session = cmd.Session.String()
	}
	return a
}

func (a author) clone() author {
	a.args = slices.Clone(a.args)
	for i, arg := range a.args {
		a.args[i] = bytes.Clone(arg)
	}
	return a
}

// Args returns the command as the log has it, with any secrets.
func (a author) Args() [][]byte { return a.args }

// Write is one change of a group's state. It is valid only during its visit.
//
// A key that had expired, but was still in memory when a command met it, has a write of its own before that command, at the same position.
type Write struct {
	Position
	author
	Group *Group
	Time  time.Time // of the slot, to the millisecond
	Cause Cause
	// Unconfirmed means that the slot may never have been chosen. See [Access].
	Unconfirmed bool
	Indexes     []kv.IndexChange
	Libraries   []kv.LibraryChange
	Others      []string // "users", "settings" or "scripts"

	effect   *kv.Effect
	stepping bool // the drop of an index may go on in later slots
}

// The limits of a command's text.
const shownArgumentBytes, shownArguments = 40, 12

var causeNames = map[Cause]string{
	ByClient: "client", Expiry: "expiry", Eviction: "eviction", ShardMove: "shard move", IndexDrop: "index drop", Upstream: "source",
}

// CauseName returns the cause in words.
func (w *Write) CauseName() string { return causeNames[w.Cause] }

// Command returns the command for people: shortened, without secrets, and without control characters. Without
// a command it returns the cause in parentheses.
func (w *Write) Command() string {
	if len(w.args) == 0 {
		return "(" + w.CauseName() + ")"
	}
	return inspect.CommandText(w.args, shownArgumentBytes, shownArguments)
}

// Changes yields the change of each key. Its memory does not depend on the number of keys in a flush.
func (w *Write) Changes() iter.Seq[Change] { return w.effect.Changes() }

// Mark returns the mark of a write of an undo, and zero for other writes.
func (w *Write) Mark() undomark.Mark {
	if w.Cause != ByClient {
		return undomark.Mark{}
	}
	return undomark.Read(w.args)
}

// Selected yields the changes with the keys and the kinds of a selection.
func (w *Write) Selected(sel *Selection) iter.Seq[Change] {
	if !sel.HasKind(w) {
		return func(func(Change) bool) {}
	}
	return w.OfKeys(sel)
}

// OfKeys yields the changes of the keys that a selection has, of any kind. It has the helper keys of an undo only if it names them.
func (w *Write) OfKeys(sel *Selection) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		parts := []iter.Seq[Change]{w.Changes()}
		if len(sel.Keys) > 0 && len(sel.Prefixes) == 0 {
			parts = nil
			for i, key := range sel.Keys {
				if !slices.Contains(sel.Keys[:i], key) {
					parts = append(parts, w.effect.ChangesOf([]byte(key)))
				}
			}
		}
		for _, part := range parts {
			for c := range part {
				hidden := IsUndoHelper(c.Key) && len(sel.Keys)+len(sel.Prefixes) == 0
				if sel.HasKey(c.DB, c.Key) && !hidden && !yield(c) {
					return
				}
			}
		}
	}
}

// IsUndoHelper reports whether a key is a draft, a receipt or a claim of an undo.
func IsUndoHelper(key []byte) bool {
	return bytes.HasPrefix(key, []byte(kv.ImportPrefix)) && bytes.Contains(key, []byte("}:draft:"))
}

// Tenure orders the changes of a key across the groups of a cluster: first by the tenure, then by the position.
func (w *Write) Tenure(key []byte) uint64 { return w.effect.Tenure(key) }

// Quote returns a key or a name as text for a terminal. It quotes ambiguous text.
func Quote(b []byte) string { return inspect.TextOf(b, -1).String() }

// flagValue returns a position as a flag takes it, where N 0 stands for the whole slot.
func (p Position) flagValue() string {
	if p.N == 0 {
		return strconv.FormatUint(p.Slot, 10)
	}
	return p.String()
}
