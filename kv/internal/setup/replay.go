package setup

import (
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
)

// narrowSyntax is the syntax of a setting below a feature level.
type narrowSyntax struct {
	below release.Level
	parse func(text []byte) (value int64, refusal string)
}

// earlierSyntax has the settings that once took fewer values, each with its oldest syntax first.
var earlierSyntax = map[string][]narrowSyntax{
	"maxmemory-policy":       {{release.Redis8Values, ChoiceSyntax(policyNames[:command.NoEviction+1]...).Parse}},
	"notify-keyspace-events": {{release.Redis8Values, eventParser(command.EventLetters[:command.Redis7Letters], "Ag$lshzxeKEtmdn")}},
	"rdb-dialect": {
		{release.ReplicaDialects, ChoiceSyntax(rdb.DialectNames[:rdb.Redis62]...).Parse},
		{release.ShortBackSizes, ChoiceSyntax(rdb.DialectNames[:rdb.Redis88]...).Parse},
	},
}

// parseAt is Parse at a feature level.
func (g *GroupSetting) parseAt(l release.Level, text []byte) (value int64, refusal string) {
	for _, earlier := range earlierSyntax[g.Name] {
		if l < earlier.below {
			return earlier.parse(text)
		}
	}
	return g.Parse(text)
}

func limitsDatabases(u *acl.User) bool {
	return slices.ContainsFunc(strings.Fields(u.Line())[2:], func(rule string) bool { return acl.IsDatabaseRule(strings.Trim(rule, "()")) })
}
