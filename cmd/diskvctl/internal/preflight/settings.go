package preflight

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/deeppaths"
	"diskv/internal/sys/input"
)

// setting is a parameter that applications notice. A replica does not get it from its primary.
type setting struct {
	name string
	// suffices reports whether the group's value serves applications as the source's does. nil means equality.
	suffices func(source, group string) bool
	remedy   string // has a verb for the source's value; empty: CONFIG SET for the whole group
}

const atEachMember = "add the line to the config file of each member"

var settings = []setting{
	{name: "databases", remedy: "diskvctl option set databases %s"}, // the way back fails with more, too
	{name: "maxmemory", suffices: func(source, group string) bool { return source == "0" || group != "0" }},
	{name: "maxmemory-policy"},
	{name: "notify-keyspace-events", suffices: hasEvents},
	{name: "lfu-decay-time"},
	{name: "lfu-log-factor"},
	{name: "maxclients", suffices: atLeast, remedy: "start each member with --max-clients %s"},
	{name: "timeout", remedy: atEachMember + ": timeout %s"},
	{name: "proto-max-bulk-len", remedy: "start each member with --max-value-bytes %s",
		suffices: func(source, group string) bool { return source == "536870912" || atLeast(source, group) }}, // nobody has chosen the default
}

func atLeast(source, group string) bool {
	wanted, _ := strconv.ParseInt(source, 10, 64)
	present, _ := strconv.ParseInt(group, 10, 64)
	return present >= wanted
}

// hasEvents ignores the classes of modules, arrays, roaring bitmaps and path hashes, whose keys diskv cannot hold.
func hasEvents(source, group string) bool {
	letters := strings.NewReplacer("A", "g$lshzxet", "a", "", "b", "", "d", "", "p", "")
	return strings.Trim(letters.Replace(source), letters.Replace(group)) == ""
}

func examineSettings(source, target *side) (all []Finding) {
	var values [2]map[string]string
	for i, s := range []*side{source, target} {
		reply, err := s.ask("CONFIG", "GET", "*")
		if err != nil {
			return s.unknown("CONFIG GET", err)
		}
		values[i] = remote.Pairs(reply)
	}
	if values[0][deeppaths.Parameter] == "yes" {
		all = append(all, found(Warn, "before the switch, make the applications create each object of a path",
			"the source has %s yes: the group follows such writes, but after the switch they create nothing, and get nil", deeppaths.Parameter))
	}
	if values[0]["bitmap-default-roaring"] == "yes" {
		all = append(all, found(Stop, "send the source CONFIG SET bitmap-default-roaring no",
			"the source has bitmap-default-roaring yes, so its next SETBIT creates a type that diskv lacks, and stops the link"))
	}
	for _, p := range settings {
		wanted, named := values[0][p.name]
		present := values[1][p.name]
		if !named || wanted == present || p.suffices != nil && p.suffices(wanted, present) {
			continue
		}
		remedy := fmt.Sprintf(cmp.Or(p.remedy, "send the group CONFIG SET "+p.name+" %s"), input.ShellWord(wanted))
		all = append(all, found(Warn, remedy, "%s is %q at the source, and %q in the group", p.name, wanted, present))
	}
	return all
}
