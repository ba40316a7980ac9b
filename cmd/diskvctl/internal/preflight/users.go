package preflight

import (
	"maps"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// users returns the users of a side by name. One whose rules diskv refuses is nil.
func (s *side) users() (map[string]*acl.User, error) {
	lines, err := s.ask("ACL", "LIST")
	if err != nil {
		return nil, err
	}
	all, roles := map[string]*acl.User{}, rolesIn(lines)
	old := strings.HasPrefix(s.info["redis_version"], "6.") // a user without a rule about channels then has them all
	for _, line := range lines.Elems {
		text, names, _ := strings.Cut(string(line.Str), " role=")
		for name := range strings.SplitSeq(names, ",") {
			text += " " + roles[name]
		}
		words := strings.Fields(text)
		if len(words) < 2 || words[0] != "user" {
			continue
		}
		all[words[1]] = nil
		if definition, wrong := acl.Define(words[1:], false, nil); wrong == "" {
			all[words[1]] = load(definition, old)
		}
	}
	s.hasRoles = len(roles) > 0
	return all, nil
}

// rolesIn returns the roles in a reply of Valkey to ACL LIST, each as the selectors with the same rights.
func rolesIn(lines resp.Value) map[string]string {
	roles := map[string]string{}
	for _, line := range lines.Elems {
		if role, ok := strings.CutPrefix(string(line.Str), "role "); ok {
			name, rules, _ := strings.Cut(role, " ")
			main, _, _ := strings.Cut(rules, " (")
			roles[name] = "(" + main + ")" + rules[len(main):]
		}
	}
	return roles
}

// load returns the user of a name and its rules, or nil if diskv refuses them.
func load(definition string, allChannels bool) *acl.User {
	loaded, refusal := acl.New().WithAllChannels(allChannels).Load([]string{definition})
	if refusal != "" {
		return nil
	}
	name, _, _ := strings.Cut(definition, " ")
	return loaded.Named(name)
}

// LockedOut returns a finding for each of some users of the source whose login the group would refuse.
func LockedOut(source, group Ask, users []string) []Finding {
	findings := examineUsers(&side{ask: source}, &side{ask: group})
	return slices.DeleteFunc(findings, func(f Finding) bool { return !slices.Contains(users, f.lockedOut) })
}

func examineUsers(source, target *side) (all []Finding) {
	wanted, err := source.users()
	if major, _, _ := strings.Cut(source.info["redis_version"], "."); verdict.CodeOf(err) == "ERR" && len(major) == 1 && major < "6" {
		return []Finding{found(Note, "", "the source has no ACL: give the group its requirepass")}
	} else if err != nil {
		return source.unknown("ACL LIST", err)
	}
	present, err := target.users()
	if err != nil {
		return target.unknown("ACL LIST", err)
	}
	rights := rightsOf(source, target)
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		copyLine := "send the group ACL SETUSER with reset and the user's line of ACL LIST"
		if name == acl.Default { // reset would remove the password of diskvctl and of the operators
			copyLine = "send the group ACL SETUSER default resetkeys resetchannels, followed by the rules in the user's line of ACL LIST"
		}
		theirs, own := wanted[name], present[name]
		kept := rights.discovery(theirs, own)
		if len(kept) > 0 {
			copyLine += ", and then, for Sentinel clients, " + strings.Join(kept, " ")
		}
		if source.hasRoles {
			copyLine += "; " + acl.NoRoles
		}
		switch {
		case theirs == nil:
			all = append(all, found(Warn, "create it with other rules", "diskv does not understand the rules of user %q", name))
		case own == nil:
			all = append(all, lockOut(name, copyLine, "the group lacks user %q"))
		case !admitsAll(own, theirs):
			all = append(all, lockOut(name, copyLine, "user %q has other passwords in the group, or is off"))
		case rulesOf(own) != rulesOf(theirs):
			all = append(all, rights.compare(theirs, own, kept, copyLine)...)
		}
	}
	return all
}

func lockOut(user, remedy, format string) Finding {
	f := found(Warn, remedy, format, user)
	f.lockedOut = user
	return f
}

// admitsAll reports whether every login to one user also succeeds with another. A password alone is an
// error for a default user that has none.
func admitsAll(own, theirs *acl.User) bool {
	refused := func(rule string) bool { return theirs.Accepts(rule[1:]) && !own.Accepts(rule[1:]) }
	return own.Accepts("") == theirs.Accepts("") && !slices.ContainsFunc(theirs.PasswordRules(), refused)
}

// rulesOf returns the permissions of a user, without anything about its passwords.
func rulesOf(u *acl.User) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(u.Line())[2:], func(word string) bool {
		return word[0] == '#' || word == "nopass" || strings.HasSuffix(word, "sanitize-payload")
	}), " ")
}
