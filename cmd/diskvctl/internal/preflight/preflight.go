// Package preflight finds the obstacles to a move from a running Redis or Valkey to a group.
//
// Without it an operator meets them one by one, and some only after the switch: a user that is
// missing, another policy of eviction. So one run reads both sides, changes neither, and goes on after
// each obstacle. A check that a server refuses to answer is an obstacle too.
package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
)

// Move names the two sides.
type Move struct {
	Source    remote.Address  // the primary
	Sentinels *Sentinels      // nil unless they have named it
	Start     switchover.Edit // tells the members the way to both

	Target  remote.Address // members of the group, the leader first
	Members []string       // each of them once
	Client  *client.Client // of the same group
	Timeout time.Duration  // of each request

	// Overwrite permits the copy to replace the group's own keys.
	Overwrite bool
	// AllProxied means that the source has clients, and that all of them come through proxies.
	AllProxied bool
	// SkipData leaves out the reading of all keys, as for a group that has them already.
	SkipData bool
	// Progress gets the number of keys that have been read, and their expected number. It may be nil.
	Progress func(done, total int64)
}

// Sentinels is what applications know of the Sentinels of the source.
type Sentinels struct {
	Master         string
	User, Password string // an empty password: they demand none
}

// Verdict is the weight of a finding.
type Verdict string

// The verdicts.
const (
	OK   Verdict = "ok"
	Note Verdict = "note" // a limit that needs no action
	Warn Verdict = "WARN" // the group can follow, but applications would notice the switch
	Stop Verdict = "STOP" // the move cannot succeed, or the check could not find out
)

// Finding is one result of a check. Its text may quote names that the source has chosen.
type Finding struct {
	Check   string  `json:"check"`
	Verdict Verdict `json:"verdict"`
	Text    string  `json:"text"`
	Remedy  string  `json:"remedy,omitempty"`
	// Unknown marks the Stop of a check that got no answer.
	Unknown bool `json:"unknown,omitempty"`

	lockedOut string // the user whose login the group would refuse
}

// Report has at least one finding for each check.
type Report []Finding

// With returns the findings with one of some verdicts.
func (r Report) With(verdicts ...Verdict) Report {
	return slices.DeleteFunc(slices.Clone(r), func(f Finding) bool { return !slices.Contains(verdicts, f.Verdict) })
}

// add appends the findings of a check, or the text for a check without any.
func (r *Report) add(check, sound string, findings []Finding) {
	if len(findings) == 0 {
		findings = []Finding{{Verdict: OK, Text: sound}}
	}
	for _, f := range findings {
		f.Check = check
		*r = append(*r, f)
	}
}

func found(v Verdict, remedy, format string, args ...any) Finding {
	return Finding{Verdict: v, Text: fmt.Sprintf(format, args...), Remedy: remedy}
}

// Ask sends one command to a server. An error reply is also the error.
type Ask = func(words ...string) (resp.Value, error)

// side is a server with the answers that several checks need.
type side struct {
	name string // for messages
	ask  Ask
	info map[string]string

	hasRoles bool // in its last ACL LIST
}

// product returns the name and version of the server.
func (s *side) product() string {
	switch {
	case s.info["diskv_version"] != "":
		return "diskv " + s.info["diskv_version"]
	case s.info["valkey_version"] != "":
		return "Valkey " + s.info["valkey_version"]
	}
	return "Redis " + cmp.Or(s.info["redis_version"], "of an unknown version")
}

// unknown is the finding of a check that a side does not answer.
func (s *side) unknown(command string, err error) []Finding {
	return []Finding{unanswered("allow it for this user", "%s does not answer %s: %v", s.name, command, err)}
}

func unanswered(remedy, format string, args ...any) Finding {
	f := found(Stop, remedy+", or check by hand and give migrate start --accept-unknown", format, args...)
	f.Unknown = true
	return f
}

// AcceptUnknown turns the checks without an answer into warnings.
func (r Report) AcceptUnknown() {
	for i := range r {
		if r[i].Unknown {
			r[i].Verdict, r[i].Remedy = Warn, "accepted by --accept-unknown"
		}
	}
}

func open(ctx context.Context, name string, a remote.Address, timeout time.Duration) (*remote.Server, *side, error) {
	a.DB = remote.AllDatabases // a replica gets all
	server, err := remote.Open(ctx, a, timeout)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", name, err)
	}
	info, err := server.Ask("INFO")
	if err != nil {
		server.Close()
		return nil, nil, fmt.Errorf("%s refuses INFO: %w", name, err)
	}
	return server, &side{name: name, ask: server.Ask, info: resp.InfoFields(info.Str)}, nil
}

// Check runs all checks. It returns an error only if it cannot reach a side, or the context ends.
func Check(ctx context.Context, m Move) (r Report, _ error) {
	from, source, err := open(ctx, "the source", m.Source, m.Timeout)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	to, target, err := open(ctx, "the group", m.Target, m.Timeout)
	if err != nil {
		return nil, err
	}
	defer to.Close()

	r.add("source", fmt.Sprintf("%s is the primary at %v", source.product(), m.Source), examineSource(source, m.Source.User))
	r.add("group", "it can follow a source", examineGroup(target, m.Overwrite))
	if strings.HasPrefix(m.Start.Source, "unix:") {
		r.add("members", "", []Finding{found(Stop, "give the source a TCP port, and write redis://HOST:PORT; or "+useImport, "they cannot follow a Unix socket")})
	} else if target.info["service"] == "plain" {
		r.add("members", "each reaches the source, and may follow it", examineMembers(&m.Start, source, tryMembers(ctx, &m)))
	}
	if !m.SkipData {
		data := readData(ctx, &m, from, to)
		r.add("data", data.summary(), data.findings)
		if data.whole {
			r.add("memory", "", examineMemory(&data.Report, target))
		}
	}
	r.add("commands", "diskv has all that the source has counted", examineCommands(source, target))
	r.add("settings", "those that applications notice are equal", examineSettings(source, target))
	r.add("users", "the group has all, with their passwords and rights", examineUsers(source, target))
	if m.Source.TLS != nil || m.Target.TLS != nil {
		r.add("TLS", "the clients and the source can use both sides", examineTLS(source, m.Source.TLS != nil, m.Target.TLS != nil, m.AllProxied))
	}
	if m.AllProxied && m.Sentinels != nil {
		r.add("Sentinel", "all clients use proxies, which need none", nil)
	} else {
		r.add("Sentinel", "", examineSentinels(m.Sentinels, source, target, sentinelPorts(ctx, &m)))
	}
	r.add("way back", source.product()+" can hold everything that diskv can", examineWayBack(source))
	return r, context.Cause(ctx)
}
