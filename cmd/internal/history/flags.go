package history

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/input"
	"diskv/kv"
)

// Flags has the flags of a selection. Each one keeps all its values, so that an empty or a second one cannot widen it unnoticed.
type Flags struct {
	// ZeroIsAllGroups lets --group 0 select all groups. A command that writes leaves it unset.
	ZeroIsAllGroups bool

	slots, since, until, groups, dbs, kinds []string
	rest                                    Selection
}

// selectingFlag describes one of the flags.
type selectingFlag struct {
	name       string
	values     *[]string
	repeatable bool
	usage      string
}

func (f *Flags) all() []selectingFlag {
	return []selectingFlag{
		{"key", &f.rest.Keys, true, "only this `key`"},
		{"prefix", &f.rest.Prefixes, true, "only keys with this `prefix`"},
		{"db", &f.dbs, true, "only the database with this `number`"},
		{"slot", &f.slots, true, "only this `write`: SLOT.N, or a whole SLOT"},
		{"since", &f.since, false, "only writes from this `moment` on: a time, an age such as 10m, or SLOT[.N]"},
		{"until", &f.until, false, "only writes up to this `moment`"},
		{"group", &f.groups, false, "only the group with this `id`, in a sharded cluster"},
		{"by", &f.rest.By, true, "only writes of this `user`"},
		{"client", &f.rest.Clients, true, "only writes of the client with this `name`, address, host or HOST/NAME"},
		{"deleted", &f.rest.Deleted, true, "only writes that removed a key with this `pattern`, with all their changes"},
		{"kind", &f.kinds, true, "only this `kind` of change: deletion (DEL, UNLINK or a flush), flush, removal (any write but a pop after which a key is gone), expiry or eviction"},
	}
}

// Add adds the flags to a command.
func (f *Flags) Add(set *pflag.FlagSet) {
	for _, flag := range f.all() {
		if flag.repeatable {
			flag.usage += " (repeatable)"
		}
		set.StringArrayVar(flag.values, flag.name, nil, flag.usage)
	}
	set.BoolVar(&f.rest.Deleters, "deleters", false, "only connections that had written nothing but deletions, as in a shell loop")
}

// Selection checks the flags, and returns their selection.
func (f *Flags) Selection() (*Selection, error) {
	for _, flag := range f.all() {
		if slices.Contains(*flag.values, "") {
			return nil, cli.Usage("--%s is empty: give it a value, or leave the flag out", flag.name)
		}
		if len(*flag.values) > 1 && !flag.repeatable {
			return nil, cli.Usage("--%s is given twice: keep one", flag.name)
		}
	}
	s := f.rest
	if err := f.readBounds(&s); err != nil {
		return nil, err
	}
	for _, text := range f.groups {
		id, err := strconv.ParseUint(text, 10, 64)
		if err != nil || id == 0 && !f.ZeroIsAllGroups {
			return nil, cli.Usage("--group %q: must be the id of a group, from 1 on", text)
		}
		s.Group = id
	}
	for _, text := range f.dbs {
		db, err := strconv.Atoi(text)
		if err != nil || db < 0 || db >= kv.MaxDatabases {
			return nil, cli.Usage("--db %q: must be a number from 0 to %d", text, kv.MaxDatabases-1)
		}
		s.DBs = append(s.DBs, db)
	}
	for _, text := range f.kinds {
		if !slices.Contains([]Kind{KindDeletion, KindFlush, KindRemoval, KindExpiry, KindEviction}, Kind(text)) {
			return nil, cli.Usage("--kind %q: must be deletion, flush, removal, expiry or eviction", text)
		}
		s.Kinds = append(s.Kinds, Kind(text))
	}
	if len(s.Deleted) > 0 && len(s.Kinds) == 0 {
		s.Kinds = []Kind{KindRemoval}
	}
	if err := s.checkSlotStarts(slices.Concat(f.slots, f.since, f.until)); err != nil {
		return nil, err
	}
	return &s, nil
}

// readBounds puts --slot, --since and --until into a selection.
func (f *Flags) readBounds(s *Selection) (err error) {
	for _, text := range f.slots {
		p, ok := ParsePosition(text)
		if !ok {
			return cli.Usage("--slot %q: must be SLOT or SLOT.N, such as 1234.2; slots count from 1", text)
		}
		s.Slots = append(s.Slots, p)
	}
	s.First, s.Since, err = parseBound("since", f.since)
	if err != nil {
		return err
	}
	s.Last, s.Until, err = parseBound("until", f.until)
	if err != nil {
		return err
	}
	if s.Last.Slot != 0 && s.Last.order(s.First) < 0 || !s.Until.IsZero() && s.Until.Before(s.Since) {
		return cli.Usage("--until %s is before --since %s", f.until[0], f.since[0])
	}
	return nil
}

// checkSlotStarts refuses SLOT.0, which history prints for an expiry, if it would select the writes of clients in that slot.
func (s *Selection) checkSlotStarts(bounds []string) error {
	for _, text := range bounds {
		if positionSyntax.MatchString(text) && strings.HasSuffix(text, ".0") && s.HasDeletions() {
			p, _ := ParsePosition(text)
			return cli.Usage("%s: the writes of a slot count from 1; for the expiry at its start, add --kind expiry; "+
				"for the writes before or after it, use --until %d or --since %d", text, p.Slot-1, p.Slot)
		}
	}
	return nil
}

var positionSyntax = regexp.MustCompile(`^\d+(\.\d+)?$`)

// ParsePosition reads SLOT or SLOT.N.
func ParsePosition(text string) (p Position, ok bool) {
	slot, n, hasN := strings.Cut(text, ".")
	var errSlot, errN error
	p.Slot, errSlot = strconv.ParseUint(slot, 10, 64)
	if hasN {
		p.N, errN = strconv.Atoi(n)
	}
	return p, errSlot == nil && errN == nil && p.Slot > 0 && (p.N > 0 || !hasN || n == "0")
}

// parseBound reads a position or a time. Both are zero without a value.
func parseBound(flag string, values []string) (Position, time.Time, error) {
	if len(values) == 0 {
		return Position{}, time.Time{}, nil
	}
	text := values[0]
	if positionSyntax.MatchString(text) {
		p, ok := ParsePosition(text)
		if !ok {
			return p, time.Time{}, cli.Usage("--%s %s: slots and their writes count from 1", flag, text)
		}
		return p, time.Time{}, nil
	}
	t, err := readTime(text, time.Now())
	switch {
	case errors.Is(err, input.ErrNoTime) || err == nil && t.IsZero():
		err = cli.Usage("--%s %q: must be a time such as 2006-01-02T15:04:05Z, an age such as 10m, or SLOT[.N]", flag, text)
	case err != nil:
		err = cli.Usage("--%s %q: %w", flag, text, err)
	}
	return Position{}, t.Truncate(time.Millisecond), err
}

var (
	unixSyntax  = regexp.MustCompile(`^@\d{1,11}(\.\d+)?$`)
	clockSyntax = regexp.MustCompile(`^\d\d?:\d\d`)
	// dateLayouts are the outputs of date in the usual locales, and with -R.
	dateLayouts = []string{
		"Mon Jan 2 15:04:05 MST 2006", "Mon Jan 2 03:04:05 PM MST 2006", "Mon 2 Jan 15:04:05 MST 2006", "Mon 2 Jan 2006 15:04:05 MST",
		"Mon 2 Jan 2006 03:04:05 PM MST", "Mon, 2 Jan 2006 15:04:05 -0700", "Mon, 2 Jan 2006 15:04:05 MST",
	}
)

// readTime extends [input.Time] by the forms in which people know the time of an accident. The zone of now is the local one.
func readTime(text string, now time.Time) (time.Time, error) {
	text = strings.Join(strings.Fields(input.Clean(text)), " ")
	year, month, day := now.Date()
	switch {
	case strings.EqualFold(text, "today"):
		return time.Date(year, month, day, 0, 0, 0, 0, now.Location()), nil
	case strings.EqualFold(text, "yesterday"):
		return time.Date(year, month, day-1, 0, 0, 0, 0, now.Location()), nil
	case unixSyntax.MatchString(text):
		seconds, fraction, _ := strings.Cut(text[1:], ".")
		ms, err := strconv.ParseInt(seconds+(fraction + "000")[:3], 10, 64)
		return time.UnixMilli(ms), err
	case clockSyntax.MatchString(text):
		t, err := input.Time(now.UTC().Format(time.DateOnly)+" "+text, now)
		if err == nil && t.After(now) {
			err = errors.New("that time has not come today: add the date")
		}
		return t, err
	}
	for _, layout := range dateLayouts {
		t, err := time.ParseInLocation(layout, text, now.Location())
		if err != nil {
			continue
		}
		if zone, offset := t.Zone(); t.Location() != now.Location() && offset == 0 && !slices.Contains([]string{"", "UTC", "GMT"}, zone) {
			return t, fmt.Errorf("%s is not the local zone: use the output of date -u", zone)
		}
		return t, nil
	}
	return input.Time(strings.Replace(text, " at ", " ", 1), now) // as diskvctl status prints it
}
