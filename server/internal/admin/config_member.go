package admin

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/oncall"
	"diskv/server/internal/settings"
	"diskv/server/monitor"
)

// memberSettings take effect at one member, until it stops. A new number needs a row in
// package settingdef, a field in [settings.Values], and one line here.
func memberSettings() []setting {
	return []setting{
		definedText(zoneSetting, oneLine),
		{name: "client-output-buffer-limit", list: true, get: getOutputLimits, set: setOutputLimits, respell: plainOutputLimits},
		variable("client-query-buffer-limit", kv.SizeSyntax(1<<20, math.MaxInt64), func(s *Service) *atomic.Int64 { return &s.Settings.QueryBuffer }),
		logLength("commandlog-large-reply-max-len", func(s *Service) *monitor.SlowLog { return &s.Metrics.LargeReplies }),
		logLength("commandlog-large-request-max-len", func(s *Service) *monitor.SlowLog { return &s.Metrics.LargeRequests }),
		variable("commandlog-reply-larger-than", logThreshold, func(s *Service) *atomic.Int64 { return &s.Metrics.LargeReplies.Threshold }),
		variable("commandlog-request-larger-than", logThreshold, func(s *Service) *atomic.Int64 { return &s.Metrics.LargeRequests.Threshold }),
		variable("latency-monitor-threshold", anyCount, func(s *Service) *atomic.Int64 { return &s.Latency.Threshold }),
		{name: "loglevel", get: getLogLevel, set: parsed(logLevelNames, func(s *Service, v int64) { s.opts.LogLevel.Set(logLevels[v]) })},
		variable("max-copy-throughput", anySize, func(s *Service) *atomic.Int64 { return s.Node.CopyLimit() }),
		{name: "maxclients", fits: fitClients,
			get: func(s *Service) string { return anyCount.Format(s.Settings.MaxClients.Load()) },
			set: number(1, math.MaxUint32, func(s *Service, v int64) { s.Settings.MaxClients.Store(v) })},
		{name: clientMemory, get: func(s *Service) string { return s.recall(clientMemory, "0") }, set: setClientMemory},
		keyList(),
		variable("min-replicas-max-lag", anyCount, func(s *Service) *atomic.Int64 { return &s.Settings.MaxLag }),
		variable("min-replicas-to-write", anyCount, func(s *Service) *atomic.Int64 { return &s.Settings.MinReplicas }),
		{name: "proto-max-bulk-len", get: getMaxBulk, set: parsed(kv.SizeSyntax(1<<20, math.MaxInt64), setMaxBulk)},
		variable("slowlog-log-slower-than", logThreshold, func(s *Service) *atomic.Int64 { return &s.Metrics.SlowLog.Threshold }),
		logLength("slowlog-max-len", func(s *Service) *monitor.SlowLog { return &s.Metrics.SlowLog }),
		variable("tcp-keepalive", anySeconds, func(s *Service) *atomic.Int64 { return &s.Settings.KeepAlive }),
		variable("timeout", anySeconds, func(s *Service) *atomic.Int64 { return &s.Settings.IdleTimeout }),
		variable("tracking-table-max-keys", anyCount, func(s *Service) *atomic.Int64 { return &s.Settings.TrackedKeys }),
	}
}

// logThreshold is the syntax of the time or size from which a command enters a log.
var logThreshold = kv.IntegerSyntax(-1, math.MaxInt64)

// logLength returns the setting for the entries of a log of commands. A long log keeps as many as fit into its memory.
//
//go:noinline
func logLength(name string, of func(*Service) *monitor.SlowLog) setting {
	return setting{name: name,
		get: func(s *Service) string { _, limit := of(s).Size(); return s.recall(name, strconv.Itoa(limit)) },
		set: number(0, math.MaxInt64, func(s *Service, v int64) {
			of(s).Resize(int(min(v, s.mostLogEntries())))
			s.texts.set(name, anyCount.Format(v))
		})}
}

const zoneSetting = "availability-zone"

// Zone returns the availability zone, by which clients choose a near member, or "".
func (s *Service) Zone() string { return s.recall(zoneSetting, "") }

// oneLine is the spelling of a text that INFO shows.
func oneLine(value string) (shown, wrong string) {
	if strings.ContainsFunc(value, unicode.IsControl) {
		return "", "argument must not contain line breaks or other control characters"
	}
	return value, ""
}

// keyList returns the setting for the keys whose lengths are metrics.
func keyList() setting {
	s := definedText(oncall.ListSetting, func(value string) (shown, wrong string) {
		_, wrong = oncall.ParseList(value)
		return value, wrong
	})
	s.list = true
	return s
}

// The levels of the log, and their names in Redis.
var (
	logLevels     = []slog.Level{slog.LevelDebug, slog.LevelInfo - 1, slog.LevelInfo, slog.LevelWarn, math.MaxInt32}
	logLevelNames = kv.ChoiceSyntax("debug", "verbose", "notice", "warning", "nothing")
)

func getLogLevel(s *Service) string {
	at, _ := slices.BinarySearch(logLevels, s.opts.LogLevel.Level())
	return logLevelNames.Format(int64(min(at, len(logLevels)-1)))
}

func fitClients(s *Service, value []byte) (wrong string) {
	want, _ := resp.ParseInt(value)
	if can := s.Host.FittingClients(want); can < want {
		return fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", can)
	}
	return ""
}

const clientMemory = "maxmemory-clients"

// setClientMemory sets maxmemory-clients, in bytes or in percent of --max-memory.
func setClientMemory(s *Service, value []byte) (apply func(), wrong string) {
	digits, relative := bytes.CutSuffix(value, []byte("%"))
	percent, ok := resp.ParseInt(digits)
	if !relative || !ok || percent < 0 {
		size, wrong := anySize.Parse(value)
		return func() { s.limitClientMemory(size, anySize.Format(size)) }, wrong
	}
	if percent > 100 {
		return nil, "percentage argument must be less or equal to 100"
	}
	return func() { s.limitClientMemory(s.opts.MaxMemoryBytes/100*percent, fmt.Sprint(percent, "%")) }, ""
}

func (s *Service) limitClientMemory(bytes int64, shown string) {
	s.Settings.ClientMemory.Store(bytes)
	s.texts.set(clientMemory, shown)
}

// getMaxBulk returns the limit on values that is in force.
func getMaxBulk(s *Service) string {
	return strconv.Itoa(s.Settings.ValueLimit(s.opts.ValueLimit(s.Router.View().Level)))
}

func setMaxBulk(s *Service, bytes int64) {
	s.Settings.MaxBulk.Store(bytes)
	if limit := s.opts.ValueLimit(s.Router.View().Level); bytes > int64(limit) {
		s.Node.Logger().Warn("proto-max-bulk-len can only lower the limit on values: raise --max-value-bytes", "limit", limit)
	}
}

// outputClasses has the names of each [settings.Class]. CONFIG GET shows the first one.
var outputClasses = [...][]string{settings.Normal: {"normal"}, settings.Replica: {"slave", "replica"}, settings.PubSub: {"pubsub"}}

func getOutputLimits(s *Service) string {
	var classes []string
	for class, names := range outputClasses {
		l := s.Settings.Output[class].Load()
		classes = append(classes, fmt.Sprintf("%s %d %d %d", names[0], l.Hard, l.Soft, l.Seconds))
	}
	return strings.Join(classes, " ")
}

// setOutputLimits reads groups of class, hard limit, soft limit and seconds.
func setOutputLimits(s *Service, value []byte) (apply func(), wrong string) {
	words := bytes.Fields(value[:min(len(value), maxText)])
	if len(words) == 0 || len(words)%4 != 0 || len(value) > maxText {
		return nil, "Wrong number of arguments in buffer limit configuration."
	}
	limits := make(map[int]*settings.OutputLimit)
	for group := range slices.Chunk(words, 4) {
		name := strings.ToLower(string(group[0]))
		class := slices.IndexFunc(outputClasses[:], func(names []string) bool { return slices.Contains(names, name) })
		hard, wrongHard := anySize.Parse(group[1])
		soft, wrongSoft := anySize.Parse(group[2])
		lasting, wrongSeconds := anySeconds.Parse(group[3])
		switch {
		case class < 0:
			return nil, "Invalid client class specified in buffer limit configuration."
		case wrongHard != "" || wrongSoft != "" || wrongSeconds != "":
			return nil, "Error in hard, soft or soft_seconds setting in buffer limit configuration."
		}
		limits[class] = &settings.OutputLimit{Hard: hard, Soft: soft, Seconds: lasting}
	}
	return func() {
		for class, l := range limits {
			s.Settings.Output[class].Store(l)
		}
	}, ""
}
