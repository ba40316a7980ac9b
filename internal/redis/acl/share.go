package acl

import (
	"slices"
	"strings"

	"diskv/internal/wire"
)

// ValidName reports whether a user can have a name.
func ValidName(name string) bool { return checkName(name) == "" }

// Definition returns the encoded passwords and rules of a user, which are equal in every group
// that has the same user. It is empty for nil.
func (u *User) Definition() string {
	if u == nil {
		return ""
	}
	return string(u.appendRules(nil))
}

// Defined is the inverse of [User.Definition]. It returns nil unless a set can hold the user.
func Defined(name, definition string) *User {
	u, in := &User{Name: name}, wire.NewReader([]byte(definition))
	if !ValidName(name) || !u.decodeRules(in) || in.Close() != nil {
		return nil
	}
	if refusal := new(Users).put(u); refusal != "" {
		return nil
	}
	return u
}

// Adopt deletes users, and then adds or replaces others, in one edit. A replaced user keeps its birth,
// and so its connections. One without room is left out, because its old rules may be revoked. Only the
// default user then stays as it is.
func (all *Users) Adopt(deleted []string, changed []*User) *Users {
	next := all.next()
	for _, name := range deleted {
		if name != Default {
			next.remove(name)
		}
	}
	for _, theirs := range changed {
		u, own := theirs.clone(), next.Named(theirs.Name)
		u.Born = all.Version
		if own != nil {
			u.Born = own.Born
		}
		refusal := next.put(u)
		switch {
		case refusal == "":
		case u.Name == Default:
			next.put(own.clone())
		default:
			next.remove(u.Name)
		}
	}
	return next
}

// OnlyGrants reports whether the rules of ACL SETUSER take nothing from any user. A new password
// does, because it ends nopass. No rules at all grant nothing.
func OnlyGrants(rules [][]byte) bool {
	grants := []string{"on", "nopass", "allkeys", "allchannels", "allcommands"}
	return len(rules) > 0 && !slices.ContainsFunc(rules, func(rule []byte) bool {
		return len(rule) > 0 && !strings.ContainsRune("+~%&", rune(rule[0])) && !slices.Contains(grants, lower(string(rule)))
	})
}
