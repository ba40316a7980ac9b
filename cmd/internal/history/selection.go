package history

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"diskv/internal/cli"
	"diskv/internal/input"
	"diskv/kv"
)

// TimeLayout formats a date in UTC, as flags take it.
const TimeLayout = "2006-01-02T15:04:05.000Z"

// Selection selects writes, and keys within them. A zero field selects all. Bounds are inclusive, and N 0
// in a position stands for its whole slot.
type Selection struct {
	Slot, First, Last Position
	Since, Until      time.Time
	Group             uint64 // whose slots the positions name
	By                []string
	Clients           []string // addresses, hosts or names
	Keys, Prefixes    []string
	DBs               []int
}

// HasWrite reports whether a write is selected, whatever its cause and its keys. The steps of an index drop go with their command.
func (s *Selection) HasWrite(w *Write) bool {
	switch {
	case s.Group != 0 && s.Group != w.Group.ID,
		s.Slot.Slot != 0 && s.Slot.order(w.Origin) != 0,
		s.First.Slot != 0 && s.First.order(w.Origin) > 0,
		s.Last.Slot != 0 && s.Last.order(w.Origin) < 0,
		w.sent.Before(s.Since),
		!s.Until.IsZero() && w.sent.After(s.Until),
		len(s.By) > 0 && !slices.Contains(s.By, w.User),
		len(s.Clients) > 0 && !slices.ContainsFunc(s.Clients, w.Client.matches):
		return false
	}
	return true
}

// EndsBefore reports whether a write and all later ones of its group are too late for the selection.
func (s *Selection) EndsBefore(w *Write) bool {
	late := s.Slot.Slot != 0 && s.Slot.Slot < w.Slot || s.Last.Slot != 0 && s.Last.Slot < w.Slot || !s.Until.IsZero() && w.Time.After(s.Until)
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
	return text != "" && (text == c.Addr || text == host || text == c.Name)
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
func (s *Selection) HasSlots() bool { return s.Slot.Slot != 0 || s.First.Slot != 0 || s.Last.Slot != 0 }

// startsAfter reports whether no write up to a point of a group is selected, because it is too early.
func (s *Selection) startsAfter(g *Group, p Point) bool {
	ownSlots := s.Group == 0 || s.Group == g.ID
	return ownSlots && max(s.Slot.Slot, s.First.Slot) > p.Slot || !s.Since.IsZero() && p.Time.Before(s.Since)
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
	addBound("slot", s.Slot, time.Time{})
	addBound("since", s.First, s.Since)
	addBound("until", s.Last, s.Until)
	add("by", s.By...)
	add("client", s.Clients...)
	add("key", s.Keys...)
	add("prefix", s.Prefixes...)
	for _, db := range s.DBs {
		add("db", strconv.Itoa(db))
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

// Flags has the flags of a selection.
type Flags struct {
	slot, since, until string
	dbs                []string
	rest               Selection
}

// Add adds the flags to a command.
func (f *Flags) Add(set *pflag.FlagSet) {
	set.StringArrayVar(&f.rest.Keys, "key", nil, "only this `key` (repeatable)")
	set.StringArrayVar(&f.rest.Prefixes, "prefix", nil, "only keys with this `prefix` (repeatable)")
	set.StringArrayVar(&f.dbs, "db", nil, "only the database with this `number` (repeatable)")
	set.StringVar(&f.slot, "slot", "", "only this `write`: SLOT.N, or a whole SLOT")
	set.StringVar(&f.since, "since", "", "only writes from this `moment` on: a time, an age such as 10m, or SLOT[.N]")
	set.StringVar(&f.until, "until", "", "only writes up to this `moment`")
	set.Uint64Var(&f.rest.Group, "group", 0, "only the group with this `id`, in a sharded cluster")
	set.StringArrayVar(&f.rest.By, "by", nil, "only writes of this `user` (repeatable)")
	set.StringArrayVar(&f.rest.Clients, "client", nil, "only writes of the client with this `name`, address or host (repeatable)")
}

// Selection checks the flags, and returns their selection.
func (f *Flags) Selection() (*Selection, error) {
	s := f.rest
	var ok bool
	s.Slot, ok = parsePosition(f.slot)
	if f.slot != "" && !ok {
		return nil, cli.Usage("--slot %q: must be SLOT or SLOT.N, such as 1234.2; both count from 1", f.slot)
	}
	var err error
	s.First, s.Since, err = parseBound("since", f.since)
	if err != nil {
		return nil, err
	}
	s.Last, s.Until, err = parseBound("until", f.until)
	if err != nil {
		return nil, err
	}
	if s.Last.Slot != 0 && s.Last.order(s.First) < 0 || !s.Until.IsZero() && s.Until.Before(s.Since) {
		return nil, cli.Usage("--until %s is before --since %s", f.until, f.since)
	}
	for _, text := range f.dbs {
		db, err := strconv.Atoi(text)
		if err != nil || db < 0 || db >= kv.MaxDatabases {
			return nil, cli.Usage("--db %q: must be a number from 0 to %d", text, kv.MaxDatabases-1)
		}
		s.DBs = append(s.DBs, db)
	}
	return &s, nil
}

var positionSyntax = regexp.MustCompile(`^\d+(\.\d+)?$`)

func parsePosition(text string) (p Position, ok bool) {
	slot, n, hasN := strings.Cut(text, ".")
	var errSlot, errN error
	p.Slot, errSlot = strconv.ParseUint(slot, 10, 64)
	if hasN {
		p.N, errN = strconv.Atoi(n)
	}
	return p, errSlot == nil && errN == nil && p.Slot > 0 && (!hasN || p.N > 0)
}

// parseBound reads a position or a time. Both are zero for an empty text.
func parseBound(flag, text string) (Position, time.Time, error) {
	if positionSyntax.MatchString(text) {
		p, ok := parsePosition(text)
		if !ok {
			return p, time.Time{}, cli.Usage("--%s %s: slots and their writes count from 1", flag, text)
		}
		return p, time.Time{}, nil
	}
	t, err := cli.Time(flag, text)
	if errors.Is(err, input.ErrNoTime) {
		err = cli.Usage("--%s %q: must be a time such as 2006-01-02T15:04:05Z, an age such as 10m, or SLOT[.N]", flag, text)
	}
	return Position{}, t.Truncate(time.Millisecond), err
}
