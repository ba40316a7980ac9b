package monitor

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/health"
	"diskv/internal/redis/acl"
	"diskv/internal/state/groupopt"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/node"
)

// Anybody who may monitor a group hears of a mass deletion. But its client is as private as CLIENT LIST, and its command
// and the patterns of its keys as SLOWLOG GET. So these have fields of their own in INFO, and the judge gets them only for an observer with the permission.

// DeletionFields yields the public fields of INFO about mass deletions. Package health reads them.
func DeletionFields(s *node.Status) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for i, d := range s.Deletions {
			first, last := fmt.Sprint(d.First.Slot, ".", d.First.N), fmt.Sprint(d.Last.Slot, ".", d.Last.N)
			line := fmt.Sprintf("keys=%d,time=%d,first=%s,last=%s,one_connection=%.0f", d.Keys, d.Last.Date/1000, first, last, flag(d.OneConnection))
			if d.Deleters {
				line += ",deleters=1"
			}
			if d.Removal {
				line += ",removal=1"
			}
			if d.Flush && first != last {
				line += ",flushes=1"
			}
			if d.OneDB {
				line += fmt.Sprint(",db=", d.DB)
			}
			if d.Trimmed > 0 {
				line += fmt.Sprint(",trimmed_bytes=", d.Trimmed)
			}
			if len(d.Patterns) > 0 {
				line += fmt.Sprint(",patterns=", len(d.Patterns))
			}
			if d.LeftOut > 0 {
				line += fmt.Sprint(",left_out=", d.LeftOut)
			}
			if s.Service == paxos.ServiceSharded {
				line += fmt.Sprint(",group=", s.Identity.Group)
			}
			if d.KeptFrom > d.First.Slot {
				first = fmt.Sprint(d.KeptFrom, ".1")
			}
			if d.KeptFrom != 0 {
				line += fmt.Sprintf(",kept_from=%s,kept_until=%d", first, d.KeptUntil.Unix())
			}
			if !yield(fmt.Sprint(fieldPrefix, i), line) {
				return
			}
		}
	}
}

// Culprits holds the private fields of INFO about mass deletions.
type Culprits map[string]string

const fieldPrefix, commandSuffix, patternSuffix = "mass_deletion", "_command", "_pattern"

// CulpritsOf returns all these fields.
func CulpritsOf(s *node.Status) Culprits {
	all := make(Culprits)
	for i, d := range s.Deletions {
		add := func(suffix, value string) {
			if value != "" {
				all[fmt.Sprint(fieldPrefix, i, suffix)] = groupopt.Show(value)
			}
		}
		add("_user", cmp.Or(d.Last.User, acl.Default))
		add("_client", d.Last.Client.Addr())
		add("_client_name", d.Last.Client.Name())
		add(commandSuffix, strings.ToUpper(strings.TrimPrefix(d.Last.Command, "diskv."))) // a transaction is diskv.exec
		for n, pattern := range d.Patterns {
			all[fmt.Sprint(fieldPrefix, i, patternSuffix, n)] = strconv.Quote(pattern)
		}
	}
	return all
}

// Only returns the fields for a user who may see clients, commands or both.
func (c Culprits) Only(clients, commands bool) Culprits {
	shown := make(Culprits)
	for name, value := range c {
		isCommand := strings.HasSuffix(name, commandSuffix) || strings.Contains(name, patternSuffix)
		if isCommand && commands || !isCommand && clients {
			shown[name] = value
		}
	}
	return shown
}

// takeDeletions takes the fields about mass deletions from one status. Those of INFO come from a later one, whose list may differ.
func (r *report) takeDeletions(s *node.Status) {
	maps.DeleteFunc(r.info, func(name, _ string) bool { return strings.HasPrefix(name, fieldPrefix) })
	maps.Insert(r.info, DeletionFields(s))
	r.culprits = CulpritsOf(s)
}

// findingsFor returns the findings, with the culprits of the own group that a visitor may see.
func (c *cluster) findingsFor(rights rights) []finding {
	own := slices.IndexFunc(c.Groups, func(g *group) bool { return g.own })
	if own < 0 || !rights.Clients && !rights.Arguments {
		return c.Findings
	}
	g := c.Groups[own]
	seen := g.seen
	for i, m := range g.Members {
		if m.report != nil && m.report.Info != nil {
			info := m.report.Culprits.Only(rights.Clients, rights.Arguments)
			maps.Copy(info, m.report.Info)
			seen.Members[i].Facts = health.ReadInfo(info)
		}
	}
	shown, revealed := slices.Clone(c.Findings), health.Deletions(seen)
	for i, f := range shown {
		if f.Kind == health.MassDeletion.Name && f.ofOwnGroup && len(revealed) > 0 {
			shown[i] = shownFinding(revealed[0])
			revealed = revealed[1:]
		}
	}
	return shown
}

// deletionsNoted exceeds the number of the mass deletions that a store knows, with the past ones.
const deletionsNoted = 64

// compareDeletions notes each mass deletion, also one that was undone before a status showed it.
func (j *journal) compareDeletions(s *node.Status) {
	for i := range s.PastDeletions {
		j.noteDeletion(&s.PastDeletions[i])
	}
	for i := range s.Deletions {
		j.noteDeletion(&s.Deletions[i].Deletion)
	}
}

// noteDeletion notes a mass deletion once, and keeps the number of its keys up to date.
func (j *journal) noteDeletion(d *kv.Deletion) {
	topic := fmt.Sprint("deletion ", d.First)
	if at := slices.Index(j.deletions, topic); at >= 0 {
		j.deletions = slices.Delete(j.deletions, at, at+1)
	} else {
		e := j.note(topic, "A client began a mass deletion in slot %d.", d.First.Slot)
		e.Time = d.Last.Date
		e.Fault = true
	}
	j.deletions = append(j.deletions[max(len(j.deletions)+1-deletionsNoted, 0):], topic)
	i := slices.IndexFunc(j.events, func(e event) bool { return e.Topic == topic })
	if i >= 0 && d.Trimmed == 0 {
		j.events[i].Keys = d.Keys
	}
}

// compareUndos notes the beginning of each undo.
func (j *journal) compareUndos(s *node.Status) {
	for _, u := range s.Undos {
		if u.Slot > j.undoSlot {
			j.undoSlot = u.Slot
			j.note(fmt.Sprint("undo ", u.Slot), "A client began an undo in slot %d.", u.Slot).Time = u.Date
		}
	}
}

// deletions exports the numbers of the recent mass deletions.
func (e exporter) deletions(all []node.Deletion) {
	var keys, newest, deadline int64
	for _, d := range all {
		keys += d.Keys
		newest = max(newest, d.Last.Date/1000)
		if d.KeptFrom != 0 && (deadline == 0 || d.KeptUntil.Unix() < deadline) {
			deadline = d.KeptUntil.Unix()
		}
	}
	e.gauge("mass_deletion_keys", "Keys that mass deletions have removed within about an hour.", float64(keys))
	e.gauge("mass_deletion_timestamp_seconds", "Time of the newest of these deletions; 0 without one.", float64(newest))
	e.gauge("mass_deletion_undo_deadline_seconds", "Time at which the member drops the first files for their undo; 0 if it has none.", float64(deadline))
}
