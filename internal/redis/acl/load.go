package acl

import (
	"fmt"
	"slices"
	"strings"
)

// NoRoles refuses the roles of Valkey 9.2. A role gives a user the same rights as a selector with its rules.
const NoRoles = "diskv has no roles, so replace each role= of a user by the rules of that role in parentheses"

// Define checks the words of a user's line in a file: its name and all its rules. It returns them
// as one text for [Users.Load], with hashes in place of passwords. The reason against them shows
// nothing that may be a password.
func Define(words []string, allChannels bool, known Catalog) (definition, wrong string) {
	if len(words) == 0 {
		return "", "the name of the user is missing"
	}
	if wrong := checkName(words[0]); wrong != "" {
		return "", strings.TrimPrefix(wrong, "ERR ")
	}
	rules, refusal := joinSelectors(words[1:])
	switch refusal {
	case "":
	case errLargeUser:
		return "", strings.TrimPrefix(refusal, "ERR ")
	default:
		return "", "a selector lacks its closing parenthesis"
	}
	blank := selector{allChannels: allChannels}
	u, concealed := &User{Name: words[0], selectors: []selector{blank}}, []string{words[0]}
	for i, rule := range rules {
		if strings.HasPrefix(lower(rule), "role=") {
			return "", NoRoles
		}
		if wrong := u.apply(rule, blank, grammar{known: known}); wrong != "" {
			return "", describeRule(rule, i) + ": " + wrong
		}
		concealed = append(concealed, Conceal(rule))
	}
	return strings.Join(concealed, " "), ""
}

// describeRule names a faulty rule. A word of no known form may be a password without its >.
func describeRule(rule string, position int) string {
	if (strings.Contains("+-~%&(", rule[:1]) || IsDatabaseRule(rule)) && !strings.ContainsAny(rule, "<>") {
		return fmt.Sprintf("rule %q", rule)
	}
	return fmt.Sprintf("rule %d", position+1)
}

// Load replaces all users by those of the definitions, like ACL LOAD. A user keeps the birth of
// its name, and so its connections. Without a definition the default user stays as it is.
func (all *Users) Load(definitions []string) (_ *Users, refusal string) {
	next := &Users{Version: all.Version + 1, AllChannels: all.AllChannels}
	next.put(all.defaultUser.clone())
	for _, definition := range slices.DeleteFunc(slices.Clone(definitions), func(d string) bool { return d == "" }) {
		words := strings.Split(definition, " ")
		u, refusal := all.edited(words[0], append([]string{"reset"}, words[1:]...), grammar{})
		if refusal == "" {
			refusal = next.put(u)
		}
		if refusal != "" {
			return nil, refusal
		}
	}
	return next, ""
}
