package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
)

func TestAClusterClientAtOneGroupNamesAllThatForward(t *testing.T) {
	for first, want := range map[string][]string{
		"option_forward:yes":                  nil,
		"option_forward:yes slot_map_asked:1": {"one:1", "two:1"},
		"option_forward:no slot_map_asked:1":  {"two:1"},
	} {
		var groups []probedGroup
		var status clusterStatus
		for _, m := range []member{
			answered("one:1", "service:sharded "+first),
			answered("two:1", "service:sharded option_forward:yes"),
			answered("three:1", "service:sharded option_forward:no"),
		} {
			groups = append(groups, probedGroup{members: []member{m}})
			status.Groups = append(status.Groups, statusOf(1, "member", []member{m}))
		}
		var planned, judged strings.Builder
		(&app{Err: &planned}).warnOfClusterClients(groups...)
		for _, f := range health.Judge(status.observed()) {
			judged.WriteString(f.Command + "\n")
		}
		for _, text := range []string{planned.String(), judged.String()} {
			var named []string
			for _, found := range regexp.MustCompile(`--addr (\S+) option set forward no`).FindAllStringSubmatch(text, -1) {
				named = append(named, found[1])
			}
			require.Equal(t, want, named, first)
		}
	}
}
