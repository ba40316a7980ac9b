package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/client"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
)

// recent is the age up to which a refused command counts. It covers nightly jobs.
const recent = 24 * time.Hour

// creationPlan is the JSON output of cluster create.
type creationPlan struct {
	Group         uint64        `json:"group"`
	Servers       []string      `json:"servers"`
	Shardmasters  []string      `json:"shardmasters"`
	Sharded       bool          `json:"sharded_before"`
	Obstacles     []string      `json:"obstacles"`
	Refused       []refusedCall `json:"refused"`
	CoveredMillis int64         `json:"covered_ms"` // the time for which all answering members have counted calls
	Notes         []string      `json:"notes"`
	DryRun        bool          `json:"dry_run,omitempty"`
	Done          bool          `json:"done"`

	reached []string // addresses at which diskvctl may find the leader
	silent  []string // members that may run, but have not reported their reads
}

// refusedCall describes recent calls of a command that a sharded cluster would refuse.
type refusedCall struct {
	Command   string   `json:"command"`
	Reason    string   `json:"reason"`
	Calls     int64    `json:"calls"` // at the member with the most
	AgeMillis int64    `json:"last_ms_ago"`
	Example   []string `json:"example"`
}

// plan asks all members of the group, because each knows its own options and the reads of its own clients.
func (cr *creation) plan(ctx context.Context) (*creationPlan, error) {
	given := cr.probeGiven(ctx)
	i := slices.IndexFunc(given, func(m member) bool { return m.err == nil })
	if i < 0 {
		return nil, given[0].err
	}
	first := given[i]
	if first.info["service"] == "shardmaster" {
		return nil, fmt.Errorf("%s is a shardmaster: --addr must name the plain group, and the arguments its new shardmasters", first.address)
	}
	p := &creationPlan{
		Group: first.number("group"), Shardmasters: cr.shardmasters, Sharded: first.info["service"] == "sharded", DryRun: cr.dryRun,
		Obstacles: []string{}, Refused: []refusedCall{}, Notes: []string{}, CoveredMillis: recent.Milliseconds(), reached: first.peers(),
	}
	command := append([]string{"DISKV.CLUSTER", "CHECK"}, cr.shardmasters...)
	type answer struct {
		check, stats client.Value
		err          error
		mayRun       bool // a member that has ended has lost its counts anyway
	}
	answers := parallel(len(p.reached), func(i int) (a answer) {
		probed := cr.probe(ctx, p.reached[i:i+1])[0]
		a = answer{err: probed.err, mayRun: probed.mayRun()}
		if a.err == nil { // a silent member must not use up the time
			a.stats, _ = cr.client.Ask(ctx, p.reached[i], "INFO", "commandstats") // it only adds notes
			a.check, a.err = cr.client.Ask(ctx, p.reached[i], command...)
		}
		if a.err == nil && len(a.check.Elems) != 4 {
			a.err = errors.New("malformed reply to DISKV.CLUSTER CHECK")
		}
		return a
	})
	called := make(map[string]bool)
	for i, a := range answers {
		if a.err != nil {
			p.Notes = append(p.Notes, fmt.Sprintf("the reads at %s are not in this report: %v", p.reached[i], a.err))
			if a.mayRun && !p.Sharded {
				p.silent = append(p.silent, p.reached[i])
			}
			continue
		}
		p.add(a.check)
		for name := range resp.InfoFields(a.stats.Str) {
			called[strings.TrimPrefix(name, "cmdstat_")] = true
		}
	}
	if p.Servers == nil && len(p.Obstacles) == 0 {
		return nil, answers[max(slices.Index(p.reached, first.address), 0)].err
	}
	if !p.Sharded {
		if covered := time.Duration(p.CoveredMillis) * time.Millisecond; covered < recent {
			p.Notes = append(p.Notes, fmt.Sprintf("this report may lack calls older than %v, because a member has started or reset its counts then", covered.Round(time.Second)))
		}
		p.Notes = append(p.Notes, "HELLO, INFO and CLUSTER will show a cluster, with followers as replicas")
		p.Notes = append(p.Notes, scopeNote(first.info["feature_level"], first.info["option_forward"] != "no"))
		p.Notes = append(p.Notes, notesOn(called)...)
	}
	return p, nil
}

// add merges a member's reply to DISKV.CLUSTER CHECK into the plan.
func (p *creationPlan) add(check client.Value) {
	for _, obstacle := range texts(check.Elems[0].Elems) {
		// The numbers of keys differ between members while clients write.
		subject, _, _ := strings.Cut(obstacle, "(")
		if !slices.ContainsFunc(p.Obstacles, func(known string) bool { return strings.HasPrefix(known, subject) }) {
			p.Obstacles = append(p.Obstacles, obstacle)
		}
	}
	for _, entry := range check.Elems[1].Elems {
		e := entry.Elems
		if len(e) < 4 || e[3].Int > recent.Milliseconds() {
			continue
		}
		m := refusedCall{Command: strings.ToUpper(string(e[0].Str)), Reason: string(e[1].Str), Calls: e[2].Int, AgeMillis: e[3].Int, Example: texts(e[4:])}
		i, known := slices.BinarySearchFunc(p.Refused, m, func(a, b refusedCall) int {
			return cmp.Or(cmp.Compare(a.Command, b.Command), cmp.Compare(a.Reason, b.Reason))
		})
		if !known {
			p.Refused = slices.Insert(p.Refused, i, m)
		}
		all := &p.Refused[i]
		all.Calls, all.AgeMillis = max(all.Calls, m.Calls), min(all.AgeMillis, m.AgeMillis)
	}
	p.Servers, p.CoveredMillis = texts(check.Elems[2].Elems), min(p.CoveredMillis, check.Elems[3].Int)
}

func texts(values []client.Value) []string {
	all := make([]string, len(values))
	for i, v := range values {
		all[i] = string(v.Str)
	}
	return all
}

// scopeNote tells what the conversion of a group with a feature level does to commands on all keys.
func scopeNote(level string, forwards bool) string {
	const subject = "SCAN, KEYS, DBSIZE, RANDOMKEY, FLUSHALL, FLUSHDB and keyspace events"
	switch {
	case !forwards && release.Lacks(level, release.ClusterForward):
		return fmt.Sprintf("at feature level %s, each group will answer %s for all groups: run diskvctl upgrade finish first", level, subject)
	case !forwards:
		return "the cluster will not forward: " + subject + " cover one group, as in Redis Cluster"
	}
	return "the cluster will forward: " + subject + " cover all groups, and fail in transactions and scripts once further groups have joined"
}

// differences are the commands that work in another way in a sharded cluster, whatever their keys.
var differences = []struct{ commands, change string }{
	{"psync sync", "once further groups have joined, a cluster that forwards refuses replicas; in another one, each group has its own replication stream"},
	{"client|list client|kill client|unblock client|pause monitor", "these will reach one member, and PAUSE and MONITOR at a leader its group"},
	{"client|tracking", "once further groups have joined, a cluster that forwards refuses BCAST; in another one, BCAST covers one group"},
	{"publish pubsub", "messages will reach all subscribers; without forwarding, these will count only those of one member"},
	{"ssubscribe", "without forwarding, a member refuses the shard channels of other groups with MOVED"},
}

// notesOn returns the differences that concern the called commands.
func notesOn(called map[string]bool) (notes []string) {
	for _, d := range differences {
		names := slices.DeleteFunc(strings.Fields(d.commands), func(name string) bool { return !called[name] })
		if len(names) > 0 {
			notes = append(notes, fmt.Sprintf("clients have sent %s: %s", strings.ToUpper(strings.ReplaceAll(strings.Join(names, ", "), "|", " ")), d.change))
		}
	}
	return notes
}
