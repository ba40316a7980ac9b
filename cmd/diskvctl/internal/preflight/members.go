package preflight

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/switchover"
)

// attempt is the answer of a member to DISKV.MIGRATE TRY.
type attempt struct {
	member string
	reply  resp.Value // the run_id of the server, the problem, and the primary that the Sentinels name
	err    error
}

// tryMembers lets all members try the source at once.
func tryMembers(ctx context.Context, m *Move) []attempt {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	all := make([]attempt, len(m.Members))
	var asking sync.WaitGroup
	for i, member := range m.Members {
		asking.Go(func() {
			reply, err := m.Client.Ask(ctx, member, "DISKV.MIGRATE", "TRY", string(m.Start.Append(nil)))
			all[i] = attempt{member, reply, err}
		})
	}
	asking.Wait()
	return all
}

// examineMembers has one finding for all members with the same result.
func examineMembers(start *switchover.Edit, source *side, attempts []attempt) (all []Finding) {
	members := map[Finding][]string{}
	for _, a := range attempts {
		f := a.finding(start, source.info["run_id"])
		if f.Verdict != OK && !slices.Contains(all, f) {
			all = append(all, f)
		}
		members[f] = append(members[f], a.member)
	}
	for i, f := range all {
		all[i].Text = "at " + strings.Join(members[f], ", ") + ", " + f.Text
	}
	return all
}

// finding compares an attempt with the run_id that the tool has seen.
func (a attempt) finding(start *switchover.Edit, run string) Finding {
	switch refusal := string(a.reply.Str); {
	case refusal == "ERR syntax error":
		return unanswered("upgrade to 0.8", "the release of diskv is too old to try the source")
	case verdict.CodeOf(a.err) == "NOPERM":
		return found(Stop, "give it +diskv.migrate +replicaof", "the user of diskvctl may not start a move")
	case len(a.reply.Elems) < 3:
		return unanswered("see diskvctl status", "it is unknown whether the member reaches the source: %v", a.err)
	}
	switch reached, problem, primary := string(a.reply.Elems[0].Str), string(a.reply.Elems[1].Str), string(a.reply.Elems[2].Str); {
	case reached != "" && reached != run:
		return found(Stop, useSharedAddress, "%s is another server than for diskvctl", start.Source)
	case problem != "":
		return found(Stop, remedyFor(problem, start), "the member cannot follow %s: %s", start.Source, problem)
	case start.Sentinels.Master != "" && primary == "":
		return found(Warn, "let the members reach them, under the addresses of the URL", "the Sentinels name no primary, so the group could not follow a failover")
	case start.Sentinels.Master != "" && primary != start.Source:
		return found(Stop, "repeat the command after a failover, or "+useSharedAddress, "the Sentinels name %s, and not %s", primary, start.Source)
	}
	return Finding{Verdict: OK}
}

const useSharedAddress = "use addresses that mean the same on all machines"

func remedyFor(problem string, start *switchover.Edit) string {
	host, _, _ := net.SplitHostPort(start.Source)
	ip, _ := netip.ParseAddr(host)
	switch lower := strings.ToLower(problem); {
	case strings.Contains(lower, "--min-free-bytes"):
		return "free some, or enlarge that disk"
	case strings.Contains(lower, "noperm"), strings.Contains(lower, "unknown command"):
		return "let the user of the URL run +psync +replconf +ping +info"
	case strings.Contains(lower, "noauth"), strings.Contains(lower, "login"):
		return "give the URL a user and a password that the source accepts from the members"
	case strings.Contains(lower, "denied"):
		return "give the source a password, or turn off its protected-mode"
	case strings.Contains(lower, "tls"):
		return "the files of the URL serve only diskvctl, so start each member with --source-ca-file, and with --source-cert-file and --source-key-file if the source demands a certificate"
	case host == "localhost" || ip.IsLoopback():
		return "a loopback address means the member's own machine, so " + useSharedAddress
	}
	return "check the firewall, and the bind of the source"
}
