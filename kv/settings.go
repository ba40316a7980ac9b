package kv

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/data/datatype"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/settingdef"
	"diskv/kv/internal/command"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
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
			panic("kv: the default of " + name + ": " + refusal)
		}
		return value
	}
	return &GroupSetting{
		Name: name, Alias: def.Alias, Syntax: syntax, initial: parse(cmp.Or(def.Former, def.Default)), ofNew: parse(def.Default),
		field: field, level: level, shared: def.Scope == settingdef.Cluster,
	}
}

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

// GroupSettings are in the order of their names. Names and initial values belong to the
// log format.
var GroupSettings = []*GroupSetting{
	groupSetting("command-time-limit", IntegerSyntax(1, maxTimeLimit), func(g *command.Settings) *int64 { return &g.TimeLimit }, release.Second),
	groupSetting("hash-max-listpack-entries", anyCount, func(g *command.Settings) *int64 { return &g.HashEntries }, release.First),
	groupSetting("hash-max-listpack-value", anySize, func(g *command.Settings) *int64 { return &g.HashValue }, release.First),
	groupSetting("hll-sparse-max-bytes", anySize, func(g *command.Settings) *int64 { return &g.HllSparseBytes }, release.First),
	groupSetting(scopeSetting, ChoiceSyntax("group", "cluster"), func(g *command.Settings) *int64 { return &g.KeyspaceScope }, release.KeyspaceScope),
	groupSetting("lfu-decay-time", IntegerSyntax(0, math.MaxInt32), func(g *command.Settings) *int64 { return &g.LfuDecayMinutes }, release.First),
	groupSetting("lfu-log-factor", IntegerSyntax(0, math.MaxInt32), func(g *command.Settings) *int64 { return &g.LfuLogFactor }, release.First),
	groupSetting("list-max-listpack-size", IntegerSyntax(math.MinInt32, math.MaxInt32), func(g *command.Settings) *int64 { return &g.ListSize }, release.Second),
	groupSetting("local-reads", ChoiceSyntax("no", "yes"), func(g *command.Settings) *int64 { return &g.LocalReads }, release.LocalReads),
	groupSetting("log-clients", ChoiceSyntax("no", "yes"), func(g *command.Settings) *int64 { return &g.LogClients }, release.LoggedClients),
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

// setDefaults gives a new group the defaults that its feature level has.
func setDefaults(all *command.Settings, l release.Level) {
	for _, g := range GroupSettings {
		if g.ofNew != g.initial && g.level <= l {
			*g.field(all) = g.ofNew
		}
	}
}

// Setting returns the present value of a setting.
func (s *Store) Setting(g *GroupSetting) int64 { return *g.field(&s.setup.settings) }

// MemoryCap returns the setting maxmemory in bytes; 0 means none. The leader includes it in
// the limit of each batch.
func (s *Store) MemoryCap() int64 { return s.setup.settings.MaxMemory }

// StandaloneReplies reports whether members answer probes as a standalone Redis does.
func (s *Store) StandaloneReplies() bool { return s.setup.settings.StandaloneReplies != 0 }

// LogsClients reports whether writes should have a [Command.Client], by the setting log-clients.
func (s *Store) LogsClients() bool {
	return s.setup.settings.LogClients != 0
}

// RedisVersion returns the setting redis-version.
func (s *Store) RedisVersion() release.RedisVersion { return s.setup.settings.RedisVersion }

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
	if !c.Checking() {
		s, fed := storeOf(c), replication.IndexFeatures(0, c.Settings)
		if refusal := refuseEndOfValuesOnDisk(s, &next); refusal != "" {
			c.Fail(refusal)
			return
		}
		s.replaceSettings(next)
		if fed != replication.IndexFeatures(0, &next) && s.feed.On() && !s.replicaOf.Frozen() {
			s.feed.RepeatIndexes(s.feedFacts())
		}
		s.shareEdits(settingEdits(&next, func(g *GroupSetting) bool { // no valid value is the name of a setting
			return slices.ContainsFunc(c.Args[1:], func(arg []byte) bool { return string(arg) == g.Name })
		}))
		c.OK()
	}
}

func (s *Store) replaceSettings(next command.Settings) {
	if next.TimeLimit != s.setup.settings.TimeLimit {
		s.penalties, s.scripting.readPenalties = program.Penalties{}, program.Penalties{}
		s.scripting.trialPenalties = program.Penalties{}
	}
	s.setup.settings = next
}

// maxSettingText bounds the name and the value of a setting in bytes.
const maxSettingText = 256

// Syntax converts between the text of a setting and its value.
type Syntax struct {
	// Parse returns an empty refusal for a valid text. Its time has a fixed bound.
	Parse  func(text []byte) (value int64, refusal string)
	Format func(value int64) string
}

var anyCount, anySize = IntegerSyntax(0, math.MaxInt64), SizeSyntax(0, math.MaxInt64)

var versionSyntax = Syntax{
	Parse: func(text []byte) (int64, string) {
		v, ok := release.ParseRedisVersion(string(command.Cut(text, maxSettingText)))
		if !ok {
			return 0, "argument must be a version of Redis, such as 8.0.0 or 7.2.4"
		}
		return int64(v), ""
	},
	Format: func(value int64) string { return release.RedisVersion(value).String() },
}

// IntegerSyntax accepts integers from low to high.
func IntegerSyntax(low, high int64) Syntax {
	return rangeSyntax(low, high, resp.ParseInt, "argument couldn't be parsed into an integer")
}

// SizeSyntax accepts low to high bytes, with an optional unit such as mb.
func SizeSyntax(low, high int64) Syntax {
	return rangeSyntax(low, high, parseSize, "argument must be a memory value")
}

// rangeSyntax is not inlined, because tables of settings call it a hundred times.
//
//go:noinline
func rangeSyntax(low, high int64, parse func([]byte) (int64, bool), malformed string) Syntax {
	return Syntax{func(text []byte) (int64, string) {
		switch value, ok := parse(command.Cut(text, maxSettingText)); {
		case !ok:
			return 0, malformed
		case value < low || value > high:
			return 0, fmt.Sprintf("argument must be between %d and %d inclusive", low, high)
		default:
			return value, ""
		}
	}, func(value int64) string { return strconv.FormatInt(value, 10) }}
}

var sizeUnits = map[string]int64{"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30}

func parseSize(text []byte) (int64, bool) {
	digits := bytes.TrimRight(text, "bkmgBKMG")
	n, ok := resp.ParseInt(digits)
	unit := sizeUnits[strings.ToLower(string(text[len(digits):]))]
	return n * unit, ok && n >= 0 && unit != 0 && n <= math.MaxInt64/unit
}

// ChoiceSyntax accepts one of the words in any case. The value is the index of the word.
//
//go:noinline
func ChoiceSyntax(words ...string) Syntax {
	return Syntax{func(text []byte) (int64, string) {
		for i, word := range words {
			if command.Is(text, strings.ToUpper(word)) {
				return int64(i), ""
			}
		}
		return 0, "argument(s) must be one of the following: " + strings.Join(words, ", ")
	}, func(value int64) string { return words[value] }}
}

var modulesSyntax = Syntax{parseModules, formatModules}

func parseModules(text []byte) (bits int64, refusal string) {
	wrong := "argument(s) must be among the modules " + formatModules(-1)
	if len(text) > maxSettingText {
		return 0, wrong
	}
	for name := range bytes.FieldsSeq(text) {
		i := slices.IndexFunc(datatype.Modules, func(m datatype.Module) bool { return strings.EqualFold(m.Name, string(name)) })
		if i < 0 {
			return 0, wrong
		}
		bits |= 1 << i
	}
	return bits, ""
}

func formatModules(bits int64) string {
	var names []string
	for i, m := range datatype.Modules {
		if bits&(1<<i) != 0 {
			names = append(names, m.Name)
		}
	}
	return strings.Join(names, " ")
}
