package preflight

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/acl"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
)

// ports has the members without a Sentinel port, and those that have not said whether they have one.
type ports struct{ closed, unknown []string }

func sentinelPorts(ctx context.Context, m *Move) (p ports) {
	if m.Sentinels == nil {
		return p
	}
	for _, member := range slices.Compact(slices.Sorted(slices.Values(m.Target.Hosts))) {
		ctx, cancel := context.WithTimeout(ctx, m.Timeout)
		reply, err := m.Client.Ask(ctx, member, "CONFIG", "GET", "sentinel-listen")
		cancel()
		if err != nil {
			p.unknown = append(p.unknown, member)
		} else if remote.Pairs(reply)["sentinel-listen"] == "" {
			p.closed = append(p.closed, member)
		}
	}
	return p
}

// examineSentinels checks that applications find the group as they find the source.
func examineSentinels(s *Sentinels, source, target *side, p ports) (all []Finding) {
	if s == nil {
		reply, err := source.ask("PUBSUB", "NUMSUB", "__sentinel__:hello")
		if err != nil {
			return source.unknown("PUBSUB NUMSUB", err)
		}
		if len(reply.Elems) == 2 && reply.Elems[1].Int > 0 {
			return []Finding{found(Stop, "name them in a URL that begins with redis+sentinel://", "Sentinels watch the source, and would undo a switch")}
		}
		return []Finding{found(Note, "", "none watches the source, so applications without diskvd proxy need a new address at the switch")}
	}
	if name := groupopt.Unquote(target.info["option_sentinel_name"]); name != s.Master {
		all = append(all, found(Note, "migrate start runs diskvctl option set sentinel-name "+input.ShellWord(s.Master), "applications ask for %q, and the group answers for %q", s.Master, name))
	}
	users, err := target.users()
	if err != nil {
		return append(all, target.unknown("ACL LIST", err)...)
	}
	needsLogin := !users[acl.Default].Accepts("")
	switch user := cmp.Or(s.User, acl.Default); {
	case s.Password != "" && (!users[user].Accepts(acl.Hash(s.Password)) || s.User == "" && !needsLogin):
		all = append(all, found(Warn, "add that password with ACL SETUSER, or change it in the applications", "user %q of the group lacks the password of the Sentinels", user))
	case s.Password == "" && needsLogin && len(p.closed) > 0:
		all = append(all, found(Warn, "move the clients to diskvd proxy before the switch, or start the members with --sentinel-listen HOST:26379",
			"the Sentinels have no password, and only a Sentinel port can answer without one, which %s lack", strings.Join(p.closed, ", ")))
	case s.Password == "" && needsLogin && len(p.unknown) > 0:
		all = append(all, unanswered("see diskvctl status", "it is unknown whether these members have a Sentinel port: %s", strings.Join(p.unknown, ", ")))
	case s.Password == "" && needsLogin && target.info["option_sentinel_open"] != "yes":
		all = append(all, found(Note, "", "the Sentinels have no password, so migrate start turns on sentinel-open"))
	}
	if len(all) == 0 {
		all = append(all, found(OK, "", "the group answers for %q, with the login of the Sentinels", s.Master))
	}
	return all
}
