package acl

import (
	"fmt"
	"slices"
	"strings"
)

// Limits. They belong to the log format.
const (
	// MaxName is the length of the longest name of a user.
	MaxName = 256

	maxUsers     = 4096
	maxRules     = 1024     // of a user, and of one edit
	maxWord      = 64       // bytes of a first argument in a rule
	maxUserBytes = 64 << 10 // of a user, and of one edit
	maxBytes     = 4 << 20  // of all users
)

var (
	errLargeUser = fmt.Sprintf("ERR a user can have %d rules and %d bytes at most", maxRules, maxUserBytes)
	errManyUsers = fmt.Sprintf("ERR a group can have %d users with %d bytes at most: delete some", maxUsers, maxBytes)
)

// Users is a set of users. It always has the default user.
type Users struct {
	// Version counts the edits.
	Version uint64
	// AllChannels gives new users and selectors all channels (acl-pubsub-default).
	AllChannels bool

	sorted      []*User // by name
	defaultUser *User
	bytes       int
}

// New returns the users of a new group: the default user may do everything without a
// password.
func New() *Users {
	all, _ := new(Users).Set(Default, []string{"on", "nopass", "~*", "&*", "+@all"}, nil)
	all.Version = 0
	return all
}

// All returns the users by name. The caller must not change the slice.
func (all *Users) All() []*User { return all.sorted }

// Get returns a user, or nil. The empty name means the default user.
func (all *Users) Get(name string) *User {
	if name == "" {
		return all.defaultUser
	}
	return all.Named(name)
}

// Named returns the user with exactly this name, or nil.
func (all *Users) Named(name string) *User {
	if i, ok := all.find(name); ok {
		return all.sorted[i]
	}
	return nil
}

func (all *Users) find(name string) (int, bool) {
	return slices.BinarySearchFunc(all.sorted, name, func(u *User, name string) int { return strings.Compare(u.Name, name) })
}

// Open reports whether anybody may do everything.
func (all *Users) Open() bool { return all.defaultUser.Accepts("") && all.defaultUser.Unrestricted() }

// next returns a copy for an edit.
func (all Users) next() *Users {
	all.Version, all.sorted = all.Version+1, slices.Clone(all.sorted)
	return &all
}

// Set creates or changes a user, like ACL SETUSER. With a nil catalog it accepts any names of
// commands. The refusal is empty, or the error for the client.
func (all *Users) Set(name string, words []string, known Catalog) (_ *Users, refusal string) {
	return all.set(name, words, grammar{known: known})
}

// SetDated is [Users.Set] at feature level 0.1, for any names of commands.
func (all *Users) SetDated(name string, words []string) (_ *Users, refusal string) {
	return all.set(name, words, grammar{dated: true})
}

func (all *Users) set(name string, words []string, g grammar) (_ *Users, refusal string) {
	u, refusal := all.edited(name, words, g)
	if refusal != "" {
		return nil, refusal
	}
	next := all.next()
	refusal = next.put(u)
	if refusal != "" {
		return nil, refusal
	}
	return next, ""
}

// edited returns a new user, or a changed copy of one.
func (all *Users) edited(name string, words []string, g grammar) (_ *User, refusal string) {
	refusal = checkName(name)
	if refusal != "" {
		return nil, refusal
	}
	rules, refusal := joinSelectors(words)
	if refusal != "" {
		return nil, refusal
	}
	blank := selector{allChannels: all.AllChannels}
	u := &User{Name: name, Born: all.Version, selectors: []selector{blank}}
	if old := all.Named(name); old != nil {
		u = old.clone()
	}
	for _, rule := range rules {
		if wrong := u.apply(rule, blank, g); wrong != "" {
			return nil, fmt.Sprintf("ERR Error in ACL SETUSER modifier '%s': %s", rule, wrong)
		}
	}
	return u, ""
}

func checkName(name string) (refusal string) {
	switch {
	case name == "" || len(name) > MaxName:
		return fmt.Sprintf("ERR Usernames must have 1 to %d bytes", MaxName)
	case hasSpace(name):
		return "ERR Usernames can't contain spaces or null characters"
	}
	return ""
}

// joinSelectors makes one rule of the words of each selector.
func joinSelectors(words []string) (rules []string, refusal string) {
	count, size := 0, 0
	for _, word := range words {
		size += len(word)
		if size <= maxUserBytes {
			count += max(len(strings.Fields(word)), 1)
		}
	}
	if count > maxRules || size > maxUserBytes {
		return nil, errLargeUser
	}
	for len(words) > 0 {
		n := 1
		if strings.HasPrefix(words[0], "(") {
			n += slices.IndexFunc(words, func(word string) bool { return strings.HasSuffix(word, ")") })
		}
		if n == 0 {
			return nil, fmt.Sprintf("ERR Unmatched parenthesis in acl selector starting at '%s'.", words[0])
		}
		rules, words = append(rules, strings.Join(words[:n], " ")), words[n:]
	}
	return rules, ""
}

// put adds or replaces a user in a set that nobody else has yet.
func (all *Users) put(u *User) (refusal string) {
	u.bytes = len(u.append(nil))
	if u.bytes > maxUserBytes || len(u.rules()) > maxRules {
		return errLargeUser
	}
	all.remove(u.Name)
	i, _ := all.find(u.Name)
	all.sorted, all.bytes = slices.Insert(all.sorted, i, u), all.bytes+u.bytes
	if u.Name == Default {
		all.defaultUser = u
	}
	if len(all.sorted) > maxUsers || all.bytes > maxBytes {
		return errManyUsers
	}
	return ""
}

func (all *Users) remove(name string) {
	if i, ok := all.find(name); ok {
		all.bytes -= all.sorted[i].bytes
		all.sorted = slices.Delete(all.sorted, i, i+1)
	}
}

// Delete removes users, like ACL DELUSER.
func (all *Users) Delete(names []string) (_ *Users, refusal string) {
	if slices.Contains(names, Default) {
		return nil, "ERR The 'default' user cannot be removed"
	}
	next := all.next()
	for _, name := range names {
		next.remove(name)
	}
	return next, ""
}

// WithAllChannels changes [Users.AllChannels].
func (all *Users) WithAllChannels(on bool) *Users {
	next := all.next()
	next.AllChannels = on
	return next
}

// WithFirstPassword gives the default user a password if it has the flag nopass. It
// disables a user that cannot take the password.
func (all *Users) WithFirstPassword(hash string) *Users {
	if !all.defaultUser.noPassword {
		return all
	}
	next, refusal := all.Set(Default, []string{"#" + hash}, nil)
	if refusal != "" {
		next, _ = all.Set(Default, []string{"resetpass"}, nil)
	}
	return next
}
