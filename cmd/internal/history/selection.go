package history

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"diskv/cmd/internal/cli"
)

// TimeLayout formats a date in UTC, as flags take it.
const TimeLayout = "2006-01-02T15:04:05.000Z"

// Selection selects writes, and keys within them. A zero field selects all. Bounds are inclusive, and N 0
// in a position stands for its whole slot.
type Selection struct {
	Slots          []Position
	First, Last    Position
	Since, Until   time.Time
	Group          uint64 // whose slots the positions name
	By             []string
	Clients        []string // addresses, hosts, names, or HOST/NAME
	Deleters       bool     // only clients with [Client.Deleter]
	Deleted        []string // see matchesPattern; a write must have removed a key that matches one
	Keys, Prefixes []string
	DBs            []int
	Kinds          []Kind
}

// Kind is a way in which a key or its elements go away.
type Kind string

// The kinds.
const (
	KindDeletion Kind = "deletion" // DEL, UNLINK, a flush, or FT.DROPINDEX DD
	KindRemoval  Kind = "removal"  // any write of a client after which the key is absent, except a pop
	KindFlush    Kind = "flush"    // FLUSHALL or FLUSHDB
	KindExpiry   Kind = "expiry"
	KindEviction Kind = "eviction"
)

// HasKind reports whether a write has changed a selected key in one of the selected ways, and has removed a key of Deleted.
// Its other changes then count too, because half of a script or a transaction is a state that never existed.
func (s *Selection) HasKind(w *Write) bool {
	if len(s.Deleted) > 0 && !s.hasDeleted(w) {
		return false
	}
	if len(s.Kinds) == 0 {
		return true
	}
	for c := range w.OfKeys(s) {
		if slices.ContainsFunc(s.Kinds, func(k Kind) bool { return k.matches(w, &c) }) {
			return true
		}
	}
	return false
}

func (s *Selection) hasDeleted(w *Write) bool {
	for c := range w.Changes() {
		matches := func(pattern string) bool { return matchesPattern(pattern, c.Key) }
		if !c.After.Exists() && slices.ContainsFunc(s.Deleted, matches) {
			return true
		}
	}
	return false
}

func (k Kind) matches(w *Write, c *Change) bool {
	switch w.Cause {
	case Expiry:
		return k == KindExpiry
	case Eviction:
		return k == KindEviction
	case ShardMove:
		return false
	case ByClient, IndexDrop, Upstream:
	}
	deleted := c.Deleted || w.Cause == IndexDrop || len(w.Indexes) > 0
	return !c.After.Exists() && (k == KindRemoval && !c.Popped || k == KindDeletion && deleted || k == KindFlush && c.Flushed)
}

// HasDeletions reports whether the selection includes deletions.
func (s *Selection) HasDeletions() bool {
	return len(s.Kinds) == 0 || slices.Contains(s.Kinds, KindFlush) || s.SeeksRemovals()
}

// SeeksRemovals reports whether a kind selects the keys that single commands have removed.
func (s *Selection) SeeksRemovals() bool {
	return slices.Contains(s.Kinds, KindDeletion) || slices.Contains(s.Kinds, KindRemoval)
}

// HasStart reports whether the selection has a lower bound.
func (s *Selection) HasStart() bool { return s.firstSlot() != 0 || !s.Since.IsZero() }

// firstSlot returns the lowest slot that can be selected, or 0 without such a bound.
func (s *Selection) firstSlot() uint64 {
	if len(s.Slots) == 0 {
		return s.First.Slot
	}
	return max(slices.MinFunc(s.Slots, Position.Compare).Slot, s.First.Slot)
}

// LastSlot returns a slot after which nothing is selected, or 0 without such a bound.
func (s *Selection) LastSlot() uint64 {
	if len(s.Slots) == 0 {
		return s.Last.Slot
	}
	return slices.MaxFunc(s.Slots, Position.Compare).Slot
}

// CheckSlots refuses a number that is more than a margin beyond the last slot of a log. It is mostly a Unix time.
func (s *Selection) CheckSlots(last, margin uint64) error {
	if n := max(s.LastSlot(), s.Last.Slot, max(s.First.Slot, 1)-1); n > last+margin {
		n = max(n, s.First.Slot)
		return cli.Usage("%d is no slot of this log, which ends at slot %d: for a Unix time, write @%d", n, last, n)
	}
	return nil
}

// PatternHint returns a remark on a prefix that looks like a pattern of KEYS, or "".
func (s *Selection) PatternHint() string {
	for _, prefix := range s.Prefixes {
		if i := strings.IndexAny(prefix, "*?["); i >= 0 {
			return fmt.Sprintf("--prefix %s is no pattern, so %c matches only itself", ShellWord(prefix), prefix[i])
		}
	}
	return ""
}

// HasWrite reports whether a write is selected, whatever its cause and its keys. The steps of an index drop go with their command.
func (s *Selection) HasWrite(w *Write) bool {
	switch {
	case s.Group != 0 && s.Group != w.Group.ID,
		len(s.Slots) > 0 && !slices.ContainsFunc(s.Slots, func(p Position) bool { return p.order(w.Origin) == 0 }),
		s.First.Slot != 0 && s.First.order(w.Origin) > 0,
		s.Last.Slot != 0 && s.Last.order(w.Origin) < 0,
		w.sent.Before(s.Since),
		!s.Until.IsZero() && w.sent.After(s.Until),
		len(s.By) > 0 && !slices.Contains(s.By, w.User),
		s.Deleters && !w.Client.Deleter,
		len(s.Clients) > 0 && !slices.ContainsFunc(s.Clients, w.Client.matches):
		return false
	}
	return true
}

// EndsBefore reports whether a write and all later ones of its group are too late for the selection.
func (s *Selection) EndsBefore(w *Write) bool {
	late := s.LastSlot() != 0 && s.LastSlot() < w.Slot || !s.Until.IsZero() && w.Time.After(s.Until)
	return late && w.Cause != IndexDrop && !w.stepping
}

// order compares a bound with the position of a write.
func (p Position) order(write Position) int {
	if p.N == 0 {
		return cmp.Compare(p.Slot, write.Slot)
	}
	return p.Compare(write)
}

func (c Client) matches(text string) bool {
	host, _, _ := net.SplitHostPort(c.Addr)
	return text != "" && (text == c.Addr || text == host || text == c.Name || text == host+"/"+c.Name)
}

// HasKey reports whether a key is selected.
func (s *Selection) HasKey(db int, key []byte) bool {
	if len(s.DBs) > 0 && !slices.Contains(s.DBs, db) {
		return false
	}
	return len(s.Keys)+len(s.Prefixes) == 0 || slices.Contains(s.Keys, string(key)) ||
		slices.ContainsFunc(s.Prefixes, func(p string) bool { return bytes.HasPrefix(key, []byte(p)) })
}

// HasSlots reports whether the selection names slots, which belong to one group.
func (s *Selection) HasSlots() bool { return len(s.Slots) > 0 || s.First.Slot != 0 || s.Last.Slot != 0 }

// startsAfter reports whether no write up to a point of a group is selected, because it is too early.
func (s *Selection) startsAfter(g *Group, p Point) bool {
	ownSlots := s.Group == 0 || s.Group == g.ID
	return ownSlots && s.firstSlot() > p.Slot || !s.Since.IsZero() && p.Time.Before(s.Since)
}

// Args returns the flags that select the same, with absolute times, and quoted for a shell.
func (s *Selection) Args() (args []string) {
	add := func(flag string, values ...string) {
		for _, v := range values {
			args = append(args, "--"+flag, ShellWord(v))
		}
	}
	addBound := func(flag string, p Position, t time.Time) {
		if p.Slot != 0 {
			add(flag, p.flagValue())
		} else if !t.IsZero() {
			add(flag, t.UTC().Format(TimeLayout))
		}
	}
	if s.Group != 0 {
		add("group", strconv.FormatUint(s.Group, 10))
	}
	for _, p := range s.Slots {
		add("slot", p.flagValue())
	}
	addBound("since", s.First, s.Since)
	addBound("until", s.Last, s.Until)
	add("by", s.By...)
	add("client", s.Clients...)
	if s.Deleters {
		args = append(args, "--deleters")
	}
	add("deleted", s.Deleted...)
	add("key", s.Keys...)
	add("prefix", s.Prefixes...)
	for _, db := range s.DBs {
		add("db", strconv.Itoa(db))
	}
	for _, kind := range s.Kinds {
		add("kind", string(kind))
	}
	return args
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// ShellWord quotes a text for a shell. The result has no control characters.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	if utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	quoted := []byte("$'")
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			quoted = fmt.Appendf(quoted, `\x%02x`, b)
		} else {
			quoted = append(quoted, b)
		}
	}
	return string(quoted) + "'"
}
