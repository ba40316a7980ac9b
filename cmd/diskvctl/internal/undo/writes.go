package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/state/undomark"
	"diskv/shard"
)

// Write describes a write of the log.
type Write struct {
	Group   shard.GroupID `json:"group,omitempty"`
	Slot    string        `json:"slot"` // SLOT.N
	Time    time.Time     `json:"time"`
	User    string        `json:"user"`
	Client  string        `json:"client"`
	Command string        `json:"command"`

	origin     history.Position
	identified bool   // Client names one connection
	name       string // of the command, or the cause
	isUndo     bool   // a restore or a merge
	unread     bool   // it stands for the writes of a group whose log the location lacks
	gap        bool   // it stands for the writes in a gap of the log
}

func describe(w *history.Write, group shard.GroupID) *Write {
	kind := w.Mark().Kind
	return &Write{
		isUndo: kind == undomark.Restore || kind == undomark.Merge,
		Group:  group, Slot: w.Origin.String(), Time: w.Time.UTC(),
		User: w.User, Client: w.Client.String(), Command: w.Command(), origin: w.Origin, name: commandName(w),
		identified: isIdentified(w),
	}
}

// isIdentified reports whether the client of a write is one connection. All clients of a Unix socket have one address.
func isIdentified(w *history.Write) bool {
	return w.Client.Addr != "" && !strings.HasSuffix(w.Client.Addr, ":0")
}

// undoName stands for the command in each write of an undo.
const undoName = "undo"

// commandName returns the name under which a plan counts a write.
func commandName(w *history.Write) string {
	switch args := w.Args(); {
	case len(args) == 0:
		return w.CauseName()
	case w.Mark().Kind != "":
		return undoName
	default:
		return strings.TrimPrefix(strings.ToUpper(string(args[0])), "DISKV.")
	}
}

// Place names the slot of the write, and its group in a sharded cluster.
func (w *Write) Place() string {
	if w.Group == 0 {
		return w.Slot
	}
	return fmt.Sprintf("%s of group %d", w.Slot, w.Group)
}

// Author names the user and the client, as far as the log has them.
func (w *Write) Author() string { return strings.TrimSpace(w.User + " " + w.Client) }

func (w *Write) String() string {
	if w.Author() == "" {
		return fmt.Sprintf("%s (%s)", w.Place(), w.Command)
	}
	return fmt.Sprintf("%s by %s (%s)", w.Place(), w.Author(), w.Command)
}

// asConflict returns the text of a conflict with this write. The zero write stands for those that no log shows.
func (w *Write) asConflict() string {
	if w.gap {
		return "it may have changed in a gap of the log"
	}
	if w.unread && w.Group == 0 {
		return "it may have changed, because the logs do not show which groups have had its shard"
	}
	if w.unread {
		return fmt.Sprintf("it may have changed, because its shard was in group %d, whose history the location lacks", w.Group)
	}
	if w.Slot == "" {
		return fmt.Sprintf("it may have changed, because its shard moved to group %d before the history of that group begins", w.Group)
	}
	return "changed since, in " + w.String()
}

// shownWrites is the number of the selected writes that a plan or an error lists.
const shownWrites = 10

// selected sums up the selected writes.
type selected struct {
	selection *history.Selection
	count     int
	first     []*Write
	last      *Write
	undo      *Write // the first one that an undo has made, or nil
	ordinary  *Write // the first other one, or nil
	commands  map[string]int
	spans     map[shard.GroupID]span

	earliest, latest time.Time
	tenure           uint64 // the lowest one of their keys
	severalGroups    bool
	crowdedSlot      uint64 // one that is selected whole, and has the writes of several clients
	session          string // of the last one
}

// span has the first and the last selected write of a group.
type span struct{ first, last history.Position }

// add counts a write. The later steps of FT.DROPINDEX count as that command.
func (s *selected) add(w *Write, session string) {
	if w.Time.After(s.latest) {
		s.latest = w.Time
	}
	if s.last == nil || w.Time.Before(s.earliest) {
		s.earliest = w.Time
	}
	if s.last != nil {
		if s.last.Group == w.Group && w.origin.Compare(s.last.origin) <= 0 {
			return
		}
		oneClient := w.Author() == s.last.Author() && (w.identified || session != "" && session == s.session)
		whole := slices.Contains(s.selection.Slots, history.Position{Slot: w.origin.Slot})
		if whole && !oneClient && w.origin.Slot == s.last.origin.Slot && s.selection.HasDeletions() {
			s.crowdedSlot = w.origin.Slot
		}
		s.severalGroups = s.severalGroups || w.Group != s.last.Group
	}
	if s.count == 0 {
		s.commands = map[string]int{}
		s.spans = map[shard.GroupID]span{}
	}
	if w.name == undoName {
		s.undo = cmp.Or(s.undo, w)
	} else {
		s.ordinary = cmp.Or(s.ordinary, w)
	}
	s.commands[w.name]++
	s.spans[w.Group] = span{cmp.Or(s.spans[w.Group].first, w.origin), w.origin}
	s.count++
	s.last = w
	s.session = session
	if len(s.first) < shownWrites {
		s.first = append(s.first, w)
	}
}

// checkBareSlot refuses a whole slot that may have the writes of several clients. Group commit has put them together by chance.
func (s *selected) checkBareSlot() error {
	if s.crowdedSlot == 0 {
		return nil
	}
	var list []string
	for _, w := range s.first {
		list = append(list, w.String())
	}
	if more := s.count - len(s.first); more > 0 {
		list = append(list, "and "+cli.Count(more, "other"))
	}
	return fmt.Errorf("slot %d has the writes of several clients: %s; select one with --slot SLOT.N, or several with --since SLOT.N --until SLOT.N",
		s.crowdedSlot, strings.Join(list, ", "))
}

// exact returns the selection with its end at a selected write, and its start too, unless it must keep that.
func (s *selected) exact(keepsStart bool) *history.Selection {
	exact := *s.selection
	if len(exact.Slots) > 1 || len(exact.Slots) == 1 && (s.count > 1 || keepsStart) {
		return &exact
	}
	exact.Slots = nil
	exact.First, exact.Last = history.Position{}, history.Position{}
	exact.Since, exact.Until = time.Time{}, time.Time{}
	switch {
	case s.severalGroups: // slots belong to a group
		exact.Since, exact.Until = s.earliest, s.latest
	case s.count == 1 && !keepsStart:
		exact.Slots = []history.Position{s.last.origin}
	default:
		exact.First, exact.Last = s.first[0].origin, s.last.origin
	}
	if !s.severalGroups {
		exact.Group = uint64(s.last.Group)
	}
	if keepsStart {
		exact.First, exact.Since = s.selection.First, s.selection.Since
	}
	return &exact
}
