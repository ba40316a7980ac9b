package preflight

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
)

const useImport = "stop its writers, and use diskvctl import"

func examineSource(s *side, user string) (all []Finding) {
	if s.info["cluster_enabled"] == "1" {
		all = append(all, found(Stop, useImport, "it is a node of a cluster, and a group follows one server"))
	}
	if s.info["diskv_version"] != "" {
		all = append(all, found(Stop, "use REPLICAOF, or move the members with diskvctl member", "it is a member of a diskv group"))
	}
	if cmp.Or(s.info["master_failover_state"], "no-failover") != "no-failover" {
		all = append(all, found(Stop, "try again after it", "it is in a FAILOVER"))
	}
	if s.info["role"] != "master" {
		all = append(all, found(Stop, "name the primary", "it is a replica of %s:%s, and a switch needs the primary", s.info["master_host"], s.info["master_port"]))
	}
	all = append(all, examineCalls(s, user)...)
	if s.info["config_file"] == "" {
		all = append(all, found(Note, "", "it has no config file, so after the switch a restart would make it a primary again"))
	}
	return all
}

func examineGroup(g *side, overwrite bool) (all []Finding) {
	if g.info["service"] != "plain" {
		all = append(all, found(Stop, "move to a plain group, and then run diskvctl cluster create; or "+useImport, "only a plain group can follow a source"))
	}
	if g.info["source_state"] == "" && slices.ContainsFunc(slices.Collect(maps.Keys(g.info)), isDatabase) {
		f := found(Stop, "check --addr; then give --overwrite to migrate check and migrate start", "it has keys of its own, which the copy replaces")
		if overwrite {
			f.Verdict, f.Remedy = Note, ""
		}
		all = append(all, f)
	}
	return all
}

// isDatabase recognizes a field of the section keyspace.
func isDatabase(field string) bool {
	number, ok := strings.CutPrefix(field, "db")
	return ok && number != "" && strings.Trim(number, "0123456789") == ""
}

// ownCommands concern a Redis itself, and no application. The check sends the last two.
var ownCommands = strings.Fields("module post host: trimslots hotkeys ft.aliaslist ft.syndump")

// examineCommands finds the commands that the source has executed, and diskv lacks. Reads leave no key that would show them.
func examineCommands(source, target *side) []Finding {
	stats, err := source.ask("INFO", "commandstats")
	if err != nil {
		return source.unknown("INFO commandstats", err)
	}
	var used []string
	for field, value := range resp.InfoFields(stats.Str) {
		name, counted := strings.CutPrefix(strings.ToLower(field), "cmdstat_")
		name, _, _ = strings.Cut(name, "|")
		if counted && !strings.HasPrefix(value, "calls=0,") && !slices.Contains(ownCommands, name) {
			used = append(used, name)
		}
	}
	used = slices.Compact(slices.Sorted(slices.Values(used)))
	if len(used) == 0 {
		return nil
	}
	entries, err := target.ask(append([]string{"COMMAND", "INFO"}, used...)...)
	if err != nil {
		return target.unknown("COMMAND INFO", err)
	}
	var lacking []string
	for i, entry := range entries.Elems[:min(len(used), len(entries.Elems))] {
		if len(entry.Elems) == 0 {
			lacking = append(lacking, strings.ToUpper(used[i]))
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return []Finding{found(Warn, "end their use; CONFIG RESETSTAT at the source forgets old calls",
		"the source has executed %s that the group lacks: %s", cli.Count(len(lacking), "command"), strings.Join(lacking, ", "))}
}

// examineWayBack names what the source could not take as a replica of the group.
func examineWayBack(s *side) (all []Finding) {
	dialect, err := rdb.DialectOf(s.info["redis_version"], s.info["valkey_version"])
	if err != nil {
		return []Finding{found(Stop, "or else follow it with REPLICAOF, without a way back", "%v", err)}
	}
	list := func(features rdb.Features) string {
		var texts []string
		for f := range features.Each() {
			text := f.String()
			if f == rdb.ValkeyLibraries { // its own text belongs to the log
				text = "function libraries written for Valkey, as with server.call instead of redis.call"
			}
			texts = append(texts, text)
		}
		return strings.Join(texts, "; ")
	}
	if lacking := dialect.Lacks() & rdb.Essential; lacking != 0 {
		all = append(all, found(Note, "", "after the switch, %s can follow only if no application stores these: %s", s.product(), list(lacking)))
	}
	if lacking := dialect.Lacks() &^ rdb.Essential; lacking != 0 {
		all = append(all, found(Note, "", "after the switch, %s does not get these: %s", s.product(), list(lacking)))
	}
	return all
}

// examineTLS checks a move in which at least one side has TLS. A client has one setting for the servers before and after the switch.
func examineTLS(source *side, atSource, atGroup, allProxied bool) (all []Finding) {
	const text = "only the %s has TLS, so a client that connects directly or by Sentinel fails on one side of the switch"
	if atGroup {
		all = examineReplicaTLS(source)
	}
	switch {
	case !atGroup:
		return append(all, found(Warn, "start the members with --tls-cert-file", text, "source"))
	case !atSource && !allProxied:
		return append(all, found(Warn, "move such clients to diskvd proxy before the switch", text, "group"))
	}
	return all
}

// examineReplicaTLS checks that the source can follow a group with TLS after the switch.
func examineReplicaTLS(s *side) []Finding {
	if _, err := s.ask("CONFIG", "GET", "tls-*"); err != nil {
		return s.unknown("CONFIG GET", err)
	}
	if obstacle, remedy := remote.ReplicaTLSObstacle(s.ask); obstacle != "" {
		return []Finding{found(Warn, remedy, "the source %s, so it cannot follow the group, and the switch is refused", obstacle)}
	}
	return nil
}
