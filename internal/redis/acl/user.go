// Package acl holds users and their permissions, in the rule language of Redis and Valkey.
//
// A [User] and a set of [Users] never change: each edit returns a new one. So any goroutine
// may read them. The package knows no command. Rules keep the names of commands and
// categories, and therefore also cover the commands of later releases.
package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

// Default is the name of the user that a new connection has.
const Default = "default"

// User is a name with passwords and permissions.
type User struct {
	Name string
	// Born tells the user from a deleted one of the same name.
	Born uint64

	on, noPassword bool
	sanitize       string     // a flag without effect: diskv checks every payload
	hashes         []string   // of the passwords
	selectors      []selector // the first one has the rules outside parentheses
	bytes          int        // of the encoding
}

// Hash returns the stored form of a password.
func Hash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// Accepts reports whether the password with this hash logs the user in. A nil user accepts
// none.
func (u *User) Accepts(hash string) bool {
	if u == nil || !u.on {
		return false
	}
	found := 0
	for _, own := range u.hashes {
		found |= subtle.ConstantTimeCompare([]byte(own), []byte(hash))
	}
	return u.noPassword || found == 1
}

// NoPassword reports whether the user has the flag nopass.
func (u *User) NoPassword() bool { return u.noPassword }

// Unrestricted reports whether the user needs no checks. A nil user may do nothing.
func (u *User) Unrestricted() bool {
	if u == nil {
		return false
	}
	s := &u.selectors[0]
	return s.allKeys && s.allChannels && s.allCommands && len(s.commands) == 0 && !s.databases.limited
}

func (u *User) flags() []string {
	flags := []string{"off"}
	if u.on {
		flags[0] = "on"
	}
	if u.noPassword {
		flags = append(flags, "nopass")
	}
	return flags
}

// PasswordRules returns the rules that give the user its passwords.
func (u *User) PasswordRules() (rules []string) {
	for _, hash := range u.hashes {
		rules = append(rules, "#"+hash)
	}
	return rules
}

// clone returns a copy for an edit. Rules change only the first selector.
func (u User) clone() *User {
	u.hashes, u.selectors = slices.Clone(u.hashes), slices.Clone(u.selectors)
	s := &u.selectors[0]
	s.keys, s.channels, s.commands = slices.Clone(s.keys), slices.Clone(s.channels), slices.Clone(s.commands)
	return &u
}

// Reasons against a rule. Clients know the words of Redis.
const (
	errSyntax     = "Syntax error"
	errUnknown    = "Unknown command or category name in ACL"
	errFirstArg   = "Allowing first-arg of a subcommand is not supported"
	errHash       = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
	errNoPassword = "The password you are trying to remove from the user does not exist"
	errAfterAll   = "Adding a pattern after the * pattern (or the 'all%[1]s' flag) is not valid and does not have any effect. " +
		"Try 'reset%[1]s' to start with an empty list of %[2]s"
)

// grammar restricts the rules of an edit. The zero value accepts all of them, with any names.
type grammar struct {
	known Catalog // nil: any names
	dated bool    // feature level 0.1, which has no rules for databases
}

// apply changes a user that nobody else has yet. blank is a selector without rules. The
// result is empty, or the reason against the rule.
func (u *User) apply(rule string, blank selector, g grammar) string {
	switch word := lower(rule); {
	case rule == "":
	case word == "on", word == "off":
		u.on = word == "on"
	case word == "nopass", word == "resetpass":
		u.noPassword, u.hashes = word == "nopass", nil
	case word == "sanitize-payload", word == "skip-sanitize-payload":
		u.sanitize = word
	case word == "clearselectors":
		u.selectors = u.selectors[:1]
	case word == "reset":
		*u = User{Name: u.Name, Born: u.Born, sanitize: "sanitize-payload", selectors: []selector{blank}}
	case strings.Contains("><#!", rule[:1]):
		return u.applyPassword(Conceal(rule))
	case rule[0] == '(' && rule[len(rule)-1] == ')':
		rules, ok := resp.SplitInline([]byte(rule[1 : len(rule)-1]))
		if !ok {
			return errSyntax
		}
		for _, rule := range rules {
			if wrong := blank.apply(string(rule), g); wrong != "" {
				return wrong
			}
		}
		u.selectors = append(u.selectors, blank)
	default:
		return u.selectors[0].apply(rule, g)
	}
	return ""
}

// applyPassword applies #hash or !hash.
func (u *User) applyPassword(rule string) string {
	hash := rule[1:]
	switch i := slices.Index(u.hashes, hash); {
	case len(hash) != 2*sha256.Size || strings.Trim(hash, "0123456789abcdef") != "":
		return errHash
	case rule[0] == '!' && i < 0:
		return errNoPassword
	case rule[0] == '!':
		u.hashes = slices.Delete(u.hashes, i, i+1)
	case i < 0:
		u.hashes, u.noPassword = append(u.hashes, hash), false
	}
	return ""
}

// Conceal returns a rule of the same effect, with a hash in place of a password.
func Conceal(rule string) string {
	if password, ok := strings.CutPrefix(rule, ">"); ok {
		return "#" + Hash(password)
	}
	if password, ok := strings.CutPrefix(rule, "<"); ok {
		return "!" + Hash(password)
	}
	return rule
}

// lower converts only ASCII, so that the result does not depend on a version of Unicode.
func lower(s string) string {
	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return string(b)
}

func hasSpace(s string) bool { return strings.ContainsAny(s, " \t\n\v\f\r\x00") }
