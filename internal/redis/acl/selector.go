package acl

import (
	"fmt"
	"slices"
	"strings"
)

// selector is a set of permissions. One selector alone must allow a command with all of its
// keys and channels.
type selector struct {
	allKeys, allChannels bool // the list of patterns is then empty
	allCommands          bool // decides if no rule in commands applies

	keys     []keyPattern
	channels [][]byte
	commands []commandRule // the last one that applies decides

	databases databases
}

// Access is the use of a key's value. A command without any needs only a matching pattern.
type Access uint8

// The kinds of access.
const (
	Read Access = 1 << iota
	Write
)

type keyPattern struct {
	access  Access
	pattern []byte
}

type commandRule struct {
	allow bool
	name  string // of a command, or of a category with its @
	word  string // a subcommand or first argument; empty: any

	revised bool // the category has the commands of feature level 0.4; see categories.go
}

func (r commandRule) String() string {
	sign := "-"
	if r.allow {
		sign = "+"
	}
	return sign + fullName(r.name, r.word)
}

func fullName(name, word string) string {
	if word == "" {
		return name
	}
	return name + "|" + word
}

// apply is like [User.apply].
func (s *selector) apply(rule string, g grammar) string {
	switch word := lower(rule); {
	case word == "allkeys", word == "~*", word == "resetkeys":
		s.allKeys, s.keys = word != "resetkeys", nil
	case word == "allchannels", word == "&*", word == "resetchannels":
		s.allChannels, s.channels = word != "resetchannels", nil
	case word == "allcommands", word == "+@all":
		s.allCommands, s.commands = true, nil
	case word == "nocommands", word == "-@all":
		s.allCommands, s.commands = false, nil
	case rule == "":
		return errSyntax
	case rule[0] == '~', rule[0] == '%':
		return s.addKeys(rule)
	case rule[0] == '&':
		return s.addChannels(rule[1:])
	case rule[0] == '+', rule[0] == '-':
		return s.addCommands(word, g.known)
	case IsDatabaseRule(word) && !g.dated:
		return s.databases.apply(word)
	default:
		return errSyntax
	}
	return ""
}

var accessByPrefix = map[string]Access{"": Read | Write, "%rw": Read | Write, "%wr": Read | Write, "%r": Read, "%w": Write}

func (s *selector) addKeys(rule string) string {
	prefix, pattern, _ := strings.Cut(rule, "~")
	access := accessByPrefix[lower(prefix)]
	switch i := slices.IndexFunc(s.keys, func(k keyPattern) bool { return string(k.pattern) == pattern }); {
	case s.allKeys:
		return fmt.Sprintf(errAfterAll, "keys", "patterns")
	case access == 0 || hasSpace(pattern):
		return errSyntax
	case i >= 0:
		s.keys[i].access |= access
	default:
		s.keys = append(s.keys, keyPattern{access, []byte(pattern)})
	}
	return ""
}

func (s *selector) addChannels(pattern string) string {
	switch {
	case s.allChannels:
		return fmt.Sprintf(errAfterAll, "channels", "channels")
	case hasSpace(pattern):
		return errSyntax
	case !slices.ContainsFunc(s.channels, func(p []byte) bool { return string(p) == pattern }):
		s.channels = append(s.channels, []byte(pattern))
	}
	return ""
}

func (s *selector) addCommands(rule string, known Catalog) string {
	if wrong := known.check(rule); wrong != "" {
		return wrong
	}
	name, word, split := strings.Cut(rule[1:], "|")
	if split && word == "" || len(word) > maxWord || hasSpace(rule) {
		return errSyntax
	}
	s.commands = slices.DeleteFunc(s.commands, func(r commandRule) bool { return r.name == name && (word == "" || r.word == word) })
	s.commands = append(s.commands, commandRule{allow: rule[0] == '+', name: name, word: word})
	return ""
}

// keyRules returns the rules for keys. both is the prefix of a pattern with all access.
func (s *selector) keyRules(both string) (rules []string) {
	if s.allKeys {
		return []string{"~*"}
	}
	prefixes := [...]string{Read: "%R~", Write: "%W~", Read | Write: both}
	for _, k := range s.keys {
		rules = append(rules, prefixes[k.access]+string(k.pattern))
	}
	return rules
}

func (s *selector) channelRules() (rules []string) {
	if s.allChannels {
		return []string{"&*"}
	}
	for _, pattern := range s.channels {
		rules = append(rules, "&"+string(pattern))
	}
	return rules
}

// commandRules returns the rules for commands in their order.
func (s *selector) commandRules() []string {
	rules := []string{commandRule{allow: s.allCommands, name: "@all"}.String()}
	for _, r := range s.commands {
		rules = append(rules, r.String())
	}
	return rules
}
