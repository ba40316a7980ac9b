package preflight

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// neededCall is a call that a move sends to the source.
//
// COMMAND INFO and ACL DRYRUN tell whether it would work, but services block them, and Redis 6.2 lacks the second. The check
// then sends a form that changes nothing, and whose complaint only the command itself can make.
type neededCall struct {
	call, harmless string
	complaint      string // a regular expression
}

var neededCalls = []neededCall{
	{"PSYNC ? -1", "PSYNC ? -1 FAILOVER", "PSYNC FAILOVER"},
	{"REPLCONF", "REPLCONF odd", "syntax"},
	{"REPLICAOF NO ONE", "REPLICAOF host no-port", "integer|Invalid .*port"},
	{"CLIENT PAUSE 1 WRITE", "CLIENT PAUSE no-time WRITE", "integer"},
	{"CLIENT KILL TYPE normal", "CLIENT KILL TYPE no-type", "client type"},
	{"CONFIG SET masterauth x", "CONFIG SET no-setting x", "CONFIG parameter|Unknown option"},
	{"CONFIG REWRITE", "CONFIG REWRITE more", "number of arguments"},
}

// availability is the result of a probe.
type availability uint8

const (
	undecided availability = iota
	available
	missing
	forbidden
)

// probe finds out whether a user can make the call. The error is the reason for undecided.
func (c neededCall) probe(s *side, user string) (availability, error) {
	words := strings.Fields(c.call)
	if entry, err := s.ask("COMMAND", "INFO", words[0]); err == nil && len(entry.Elems) == 1 && len(entry.Elems[0].Elems) == 0 {
		return missing, nil
	}
	switch reply, err := s.ask(append([]string{"ACL", "DRYRUN", cmp.Or(user, "default")}, words...)...); {
	case err == nil && reply.Kind == resp.KindBulk:
		return forbidden, nil
	case err == nil:
		return available, nil
	}
	switch _, err := s.ask(strings.Fields(c.harmless)...); {
	case err == nil:
		return undecided, fmt.Errorf("it accepts %s, unlike Redis", c.harmless)
	case verdict.CodeOf(err) == "NOPERM":
		return forbidden, nil
	case strings.Contains(err.Error(), "unknown command"):
		return missing, nil
	case regexp.MustCompile(c.complaint).MatchString(err.Error()):
		return available, nil
	default:
		return undecided, err
	}
}

func examineCalls(s *side, user string) (all []Finding) {
	names := map[availability][]string{}
	for _, c := range neededCalls {
		result, err := c.probe(s, user)
		name, _, _ := strings.Cut(c.call, " ")
		if slices.Contains(names[result], name) {
			continue
		}
		names[result] = append(names[result], name)
		if result == undecided {
			all = append(all, unanswered(useImport, "it is unknown whether it allows %s: %v", name, err))
		}
	}
	if list := names[missing]; list != nil {
		all = append(all, found(Stop, "remove its lines rename-command, or "+useImport, "it lacks %s", strings.Join(list, ", ")))
	}
	if list := names[forbidden]; list != nil {
		all = append(all, found(Stop, "give it +"+strings.ToLower(strings.Join(list, " +")), "the user of the URL may not do all steps of a move"))
	}
	return all
}
