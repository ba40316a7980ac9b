package acl

import (
	"bytes"
	"slices"
	"strconv"
)

// Command is an entry of a command table.
type Command struct {
	Name, Sub  string   // in lower case; Sub is empty except for a subcommand
	Categories []string // each with its @
	// FormerCategories are those of release 0.3, which older rules still mean; nil: the same.
	FormerCategories []string
}

// String returns a name such as "get" or "client|id".
func (c *Command) String() string { return fullName(c.Name, c.Sub) }

// Request describes the needs of one call of a command.
type Request struct {
	Command
	AnyCommand bool   // only the keys and channels need a permission
	First      []byte // the first argument
	AnyFirst   bool   // a permission for some first argument is enough
	Keys       []Key
	ReadsAll   bool // the call may read keys that it does not name
	Channels   [][]byte
	Patterns   bool // the channels are patterns, which a rule must have literally

	DB           int   // the selected database
	UsesDB       bool  // the call needs it
	Databases    []int // the call names them; each one once
	AllDatabases bool
}

// Key is a key with its use.
type Key struct {
	Name   []byte
	Access Access
}

// Matcher matches patterns within a bound on its work.
type Matcher interface {
	// Match reports whether a name matches a pattern. It returns false after the bound.
	Match(pattern, name []byte) bool
	// Visit accounts for a look at n rules. It returns false after the bound.
	Visit(n int) bool
}

// Check decides a request. It reports the selector that came closest. A nil user may do
// nothing.
func (u *User) Check(r *Request, m Matcher) Denial {
	if u == nil {
		return Denial{Reason: NoCommand, Object: r.String()}
	}
	reason, at := Allowed, 0
	for i := range u.selectors {
		next, nextAt := u.selectors[i].check(r, m)
		if next == Allowed {
			return Denial{}
		}
		if next > reason || next == reason && nextAt > at {
			reason, at = next, nextAt
		}
	}
	d := Denial{Reason: reason, User: u}
	switch {
	case reason == NoDatabase && at < len(r.Databases):
		d.Object = strconv.Itoa(r.Databases[at])
	case reason == NoDatabase, reason == NoCommand:
		d.Object = r.String()
	case reason == NoChannel:
		d.Object = string(r.Channels[at])
	case at == len(r.Keys):
		d.Object = "*"
	default:
		d.Object = string(r.Keys[at].Name)
	}
	return d
}

// MayWriteWith reports whether the user may call a write command with any arguments at all.
// A keyed command also needs a pattern of writable keys.
func (u *User) MayWriteWith(c *Command, keyed bool) bool {
	return u != nil && slices.ContainsFunc(u.selectors, func(s selector) bool {
		writable := func(k keyPattern) bool { return k.access&Write != 0 }
		return (!keyed || s.allKeys || slices.ContainsFunc(s.keys, writable)) && (s.runs(c, nil) || s.runsWithSome(c))
	})
}

// runsWithSome reports whether the selector allows a command with a certain first argument.
func (s *selector) runsWithSome(c *Command) bool {
	return c.Sub == "" && slices.ContainsFunc(s.commands, func(r commandRule) bool {
		return r.name == c.Name && r.word != "" && s.runs(c, []byte(r.word))
	})
}

// check returns the first missing permission, and the position of its key or channel.
func (s *selector) check(r *Request, m Matcher) (Reason, int) {
	if !m.Visit(1 + len(s.commands) + len(s.keys)) {
		return NoCommand, 0
	}
	if at, forbidden := s.databases.lacks(r); forbidden {
		return NoDatabase, at
	}
	if !r.AnyCommand && !s.runs(&r.Command, r.First) && (!r.AnyFirst || !s.runsWithSome(&r.Command)) {
		return NoCommand, 0
	}
	for i := 0; !s.allKeys && i < len(r.Keys); i++ {
		key := &r.Keys[i]
		covers := func(k keyPattern) bool { return key.Access&^k.access == 0 && m.Match(k.pattern, key.Name) }
		if !m.Visit(len(s.keys)) || !slices.ContainsFunc(s.keys, covers) {
			return NoKey, i
		}
	}
	readsAll := func(k keyPattern) bool { return k.access&Read != 0 && string(k.pattern) == "*" }
	if r.ReadsAll && !s.allKeys && !slices.ContainsFunc(s.keys, readsAll) {
		return NoKey, len(r.Keys)
	}
	for i := 0; !s.allChannels && i < len(r.Channels); i++ {
		covers := func(pattern []byte) bool {
			return r.Patterns && bytes.Equal(pattern, r.Channels[i]) || !r.Patterns && m.Match(pattern, r.Channels[i])
		}
		if !m.Visit(len(s.channels)) || !slices.ContainsFunc(s.channels, covers) {
			return NoChannel, i
		}
	}
	return Allowed, 0
}

// runs reports whether the selector allows a command with this first argument.
func (s *selector) runs(c *Command, first []byte) bool {
	for _, r := range slices.Backward(s.commands) {
		if r.name == c.Name && (r.word == "" || r.word == c.Sub || isWord(first, r.word)) || r.hasInCategory(c) {
			return r.allow
		}
	}
	return s.allCommands
}

func isWord(arg []byte, word string) bool { return len(arg) == len(word) && lower(string(arg)) == word }
