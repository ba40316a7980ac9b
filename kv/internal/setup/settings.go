package setup

import (
	"cmp"
	"math"
	"slices"

	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/internal/state/settingdef"
	"diskv/kv/internal/command"
)

// GroupSetting describes a setting that holds for a whole group.
type GroupSetting struct {
	Name, Alias string
	Syntax
	initial int64 // in an empty log
	ofNew   int64 // in a new group that has the setting's level
	field   func(*command.Settings) *int64
	level   release.Level
	shared  bool
}

// groupSetting binds a row of the table of settings to its field in the state, from a feature level on.
//
//go:noinline
func groupSetting(name string, syntax Syntax, field func(*command.Settings) *int64, level release.Level) *GroupSetting {
	def := settingdef.Named(name)
	parse := func(text string) int64 {
		value, refusal := syntax.Parse([]byte(text))
		if refusal != "" {
			panic("setup: the default of " + name + ": " + refusal)
		}
		return value
	}
	return &GroupSetting{
		Name: name, Alias: def.Alias, Syntax: syntax, initial: parse(cmp.Or(def.Former, def.Default)), ofNew: parse(def.Default),
		field: field, level: level, shared: def.Scope == settingdef.Cluster,
	}
}

// ValueIn returns the value of the setting.
func (g *GroupSetting) ValueIn(all *command.Settings) int64 { return *g.field(all) }

// isUnchosen reports whether a group may have a value although nobody has set it.
func (g *GroupSetting) isUnchosen(value int64) bool { return value == g.initial || value == g.ofNew }

// Level returns the feature level that introduced the setting.
func (g *GroupSetting) Level() release.Level { return g.level }

// Shared reports whether the setting holds for all groups of a cluster. The machines of groups differ in
// their memory and their disks, and standalone-replies concerns only a plain group.
func (g *GroupSetting) Shared() bool { return g.shared }

// groupSettingNamed returns a setting, or nil.
func groupSettingNamed(name string) *GroupSetting {
	for _, g := range GroupSettings {
		if g.Name == name {
			return g
		}
	}
	return nil
}

// maxTimeLimit is the largest command-time-limit, in ms.
const maxTimeLimit = 3_600_000

// ScopeSetting is the name of the setting that says whether a cluster forwards.
const ScopeSetting = "keyspace-scope"

// ScopeCluster is its value in a cluster that forwards.
const ScopeCluster = 1

// GroupSettings are in the order of their names. Names and initial values belong to the
// log format.
var GroupSettings = []*GroupSetting{
	groupSetting("command-time-limit", IntegerSyntax(1, maxTimeLimit), func(g *command.Settings) *int64 { return &g.TimeLimit }, release.Second),
	groupSetting("hash-max-listpack-entries", anyCount, func(g *command.Settings) *int64 { return &g.HashEntries }, release.First),
	groupSetting("hash-max-listpack-value", anySize, func(g *command.Settings) *int64 { return &g.HashValue }, release.First),
	groupSetting("hll-sparse-max-bytes", anySize, func(g *command.Settings) *int64 { return &g.HllSparseBytes }, release.First),
	groupSetting(ScopeSetting, ChoiceSyntax("group", "cluster"), func(g *command.Settings) *int64 { return &g.KeyspaceScope }, release.KeyspaceScope),
	groupSetting("lfu-decay-time", IntegerSyntax(0, math.MaxInt32), func(g *command.Settings) *int64 { return &g.LfuDecayMinutes }, release.First),
	groupSetting("lfu-log-factor", IntegerSyntax(0, math.MaxInt32), func(g *command.Settings) *int64 { return &g.LfuLogFactor }, release.First),
	groupSetting("list-max-listpack-size", IntegerSyntax(math.MinInt32, math.MaxInt32), func(g *command.Settings) *int64 { return &g.ListSize }, release.Second),
	groupSetting("list-spill-bytes", anySize, func(g *command.Settings) *int64 { return &g.ListSpillBytes }, release.SealedLists),
	groupSetting("local-reads", ChoiceSyntax("no", "yes"), func(g *command.Settings) *int64 { return &g.LocalReads }, release.LocalReads),
	groupSetting("log-clients", ChoiceSyntax("no", "yes"), func(g *command.Settings) *int64 { return &g.LogClients }, release.LoggedClients),
	groupSetting("max-list-bytes", anySize, func(g *command.Settings) *int64 { return &g.MaxListBytes }, release.ListLimits),
	groupSetting("maxmemory", anySize, func(g *command.Settings) *int64 { return &g.MaxMemory }, release.Second),
	groupSetting("maxmemory-policy", policySyntax, func(g *command.Settings) *int64 { return (*int64)(&g.Policy) }, release.First),
	groupSetting("notify-keyspace-events", eventSyntax, func(g *command.Settings) *int64 { return (*int64)(&g.Events) }, release.First),
	groupSetting("rdb-dialect", ChoiceSyntax(rdb.DialectNames...), func(g *command.Settings) *int64 { return &g.Dialect }, release.Second),
	groupSetting("redis-version", versionSyntax, func(g *command.Settings) *int64 { return (*int64)(&g.RedisVersion) }, release.VersionSetting),
	groupSetting("repl-backlog-size", SizeSyntax(1, math.MaxInt64), func(g *command.Settings) *int64 { return &g.FeedBacklog }, release.Second),
	groupSetting("repl-backlog-ttl", IntegerSyntax(0, math.MaxInt32), func(g *command.Settings) *int64 { return &g.FeedLife }, release.Second),
	groupSetting("replica-modules", modulesSyntax, func(g *command.Settings) *int64 { return &g.ReplicaModules }, release.Documents),
	groupSetting("replicate-publish", ChoiceSyntax("no", "yes"), func(g *command.Settings) *int64 { return &g.ReplicatePublish }, release.ReplicatedMessages),
	groupSetting("script-forbidden-commands", forbiddenSyntax, func(g *command.Settings) *int64 { return &g.ForbiddenInScripts }, release.ForbiddenInScripts),
	groupSetting("set-max-intset-entries", anyCount, func(g *command.Settings) *int64 { return &g.IntsetEntries }, release.First),
	groupSetting("set-max-listpack-entries", anyCount, func(g *command.Settings) *int64 { return &g.SetEntries }, release.Second),
	groupSetting("set-max-listpack-value", anySize, func(g *command.Settings) *int64 { return &g.SetValue }, release.Second),
	groupSetting("standalone-replies", ChoiceSyntax("no", "yes"), func(g *command.Settings) *int64 { return &g.StandaloneReplies }, release.Second),
	groupSetting("stream-idmp-duration", IntegerSyntax(1, stream.MaxDuration), func(g *command.Settings) *int64 { return &g.IdmpDuration }, release.IdempotentProducers),
	groupSetting("stream-idmp-maxsize", IntegerSyntax(1, stream.MaxMessages), func(g *command.Settings) *int64 { return &g.IdmpMessages }, release.IdempotentProducers),
	groupSetting("stream-node-max-bytes", anySize, func(g *command.Settings) *int64 { return &g.StreamNodeBytes }, release.First),
	groupSetting("stream-node-max-entries", anyCount, func(g *command.Settings) *int64 { return &g.StreamNodeEntries }, release.First),
	groupSetting("values-on-disk", ChoiceSyntax("no", "yes"), func(g *command.Settings) *int64 { return &g.ValuesOnDisk }, release.ValuesOnDisk),
	groupSetting("zset-max-listpack-entries", anyCount, func(g *command.Settings) *int64 { return &g.ZsetEntries }, release.First),
	groupSetting("zset-max-listpack-value", anySize, func(g *command.Settings) *int64 { return &g.ZsetValue }, release.First),
}

func initialSettings() (all command.Settings) {
	for _, g := range GroupSettings {
		*g.field(&all) = g.initial
	}
	return all
}

// SetDefaults gives a new group the defaults that its feature level has.
func (g *Group) SetDefaults(l release.Level) {
	for _, each := range GroupSettings {
		if each.ofNew != each.initial && each.level <= l {
			*each.field(&g.Settings) = each.ofNew
		}
	}
}

// ChosenSettings returns the names of the settings that differ from their initial values. It
// omits those that each new group turns on by itself.
func (g *Group) ChosenSettings() (names []string) {
	for _, each := range GroupSettings {
		if !each.isUnchosen(each.ValueIn(&g.Settings)) {
			names = append(names, each.Name)
		}
	}
	return names
}

// settingsAt returns the number of settings that a feature level has.
func settingsAt(l release.Level) (n int) {
	for _, g := range GroupSettings {
		if g.level <= l {
			n++
		}
	}
	return n
}

// setSetting parses and stores one setting of a feature level. The refusal is empty after
// success.
func setSetting(all *command.Settings, l release.Level, name, text []byte) (value int64, refusal string) {
	g := groupSettingNamed(string(command.Cut(name, maxSettingText)))
	if g == nil || g.level > l {
		return 0, "unknown setting of a group"
	}
	value, refusal = g.parseAt(l, text)
	*g.field(all) = value
	return value, refusal
}

// changeSettings implements DISKV.SETTINGS name value ... It always runs alone, so it needs
// no entry in the journal.
func changeSettings(c *command.Call) {
	next, level := command.Settings{}, release.Current
	if !c.Checking() {
		next, level = *c.Settings, c.Level
	}
	if len(c.Args)%2 == 0 || len(c.Args)/2 > settingsAt(level) {
		c.Fail(command.ErrSyntax)
		return
	}
	for i := 1; i < len(c.Args); i += 2 {
		value, refusal := setSetting(&next, level, c.Args[i], c.Args[i+1])
		if refusal != "" {
			c.Fail("ERR " + refusal)
			return
		}
		if !c.Checking() {
			c.Space.AddEffect(uint64(value))
		} else {
			c.Uses(groupSettingNamed(string(c.Args[i])).level)
		}
	}
	if c.Checking() {
		return
	}
	refusal := envOf(c).ChangeSettings(next)
	if refusal != "" {
		c.Fail(refusal)
		return
	}
	named := func(g *GroupSetting) bool { // no valid value is the name of a setting
		return slices.ContainsFunc(c.Args[1:], func(arg []byte) bool { return string(arg) == g.Name })
	}
	g, at := envOf(c).Setup()
	envOf(c).AddWork(g.share(settingEdits(&next, named), at))
	c.OK()
}
