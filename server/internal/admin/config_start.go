package admin

import (
	"cmp"
	"strconv"
	"strings"

	"diskv/internal/state/groupopt"
	"diskv/internal/state/settingdef"
	"diskv/server/internal/cluster"
	"diskv/server/internal/settings"
)

// startSettings follow from the options of the member. diskvd turns their directives into flags.
func startSettings() []setting {
	return []setting{
		{name: "advertise", get: func(s *Service) string { return s.opts.Advertise }},
		sharedSetting(groupopt.Archive),
		sharedSetting(groupopt.Retention),
		sharedSetting(groupopt.BackupKey),
		{name: "bind", get: func(s *Service) string { host, _ := cluster.HostPort(s.Router.Addr()); return host }},
		{name: "bootstrap", get: func(s *Service) string { return yesNo(s.opts.Bootstrap) }},
		{name: "await-init", get: func(s *Service) string { return yesNo(s.opts.AwaitInit) }},
		{name: "await-place", get: func(s *Service) string { return yesNo(s.opts.AwaitPlace) }},
		{name: "check", get: fixed("no")}, // with it no member runs
		{name: "cluster-enabled", get: func(s *Service) string { return yesNo(s.Cluster.Clustered()) }},
		{name: "command-timeout", get: func(s *Service) string { return cmp.Or(s.opts.CommandTimeout, settings.LoginTimeout).String() }},
		{name: "config", get: func(s *Service) string { return s.opts.ConfigFile }},
		{name: "databases", get: func(s *Service) string { return strconv.Itoa(s.Cluster.Databases()) }},
		{name: "dir", get: func(s *Service) string { return s.opts.Dir }, fits: keepDir},
		{name: "election-timeout", get: func(s *Service) string { return s.opts.Replica.ElectionTimeout.String() }},
		{name: "enable-debug-command", get: func(s *Service) string { return s.opts.DebugCommand }},
		{name: "enable-shutdown-command", get: (*Service).shutdownClients},
		{name: "forward", get: func(s *Service) string { return yesNo(s.Router.View().Forwards) }},
		{name: "group", get: func(s *Service) string { return strconv.FormatUint(s.opts.Group, 10) }},
		{name: "http", get: func(s *Service) string { return s.opts.HTTP }},
		{name: "index", get: func(s *Service) string { return strconv.Itoa(s.opts.Index) }},
		{name: "join", get: func(s *Service) string { return strings.Join(s.opts.Join, ",") }},
		{name: "listen", get: func(s *Service) string { return s.opts.Listen }},
		{name: "log", get: func(s *Service) string { return cmp.Or(s.opts.LogFormat, "text") }},
		{name: "log-file", get: func(s *Service) string { return s.opts.LogFile }},
		shownText("log-format", getLogFormat),
		shownText("logfile", func(s *Service) string { return cmp.Or(s.opts.LogFile, s.recall("logfile", "")) }),
		{name: "max-memory", get: func(s *Service) string { return strconv.FormatInt(s.opts.MaxMemoryBytes, 10) }},
		{name: "max-value-bytes", get: func(s *Service) string { return strconv.Itoa(s.opts.ValueLimit(s.Router.View().Level)) }},
		{name: "min-free-bytes", get: func(s *Service) string { return strconv.FormatInt(s.opts.MinFreeBytes, 10) }},
		{name: "peers", get: getPeers},
		definedText("pidfile", anyText),
		{name: "port", get: getPort, fits: keepPort},
		{name: "pprof", get: func(s *Service) string { return yesNo(s.opts.Pprof) }},
		{name: "replace", get: getReplace},
		{name: "reply-timeout", get: func(s *Service) string { return s.opts.ReplyTimeout.String() }},
		{name: "sentinel-listen", get: func(s *Service) string { return s.opts.SentinelListen }},
		sharedSetting(groupopt.SentinelName),
		sharedSetting(groupopt.SentinelOpen),
		{name: "shardmasters", get: func(s *Service) string { return strings.Join(s.Router.Shardmasters(), ",") }},
		{name: "slow-sync", get: func(s *Service) string { return s.opts.SlowSync.String() }},
		{name: "snapshot-min-bytes", get: func(s *Service) string { return strconv.FormatInt(s.opts.Replica.SnapshotMinBytes, 10) }},
		{name: "tls-port", get: getTLSPort},
		definedText("unixsocket", anyText),
		definedText("unixsocketgroup", anyText),
		definedText("unixsocketperm", anyText),
		{name: "upgrade-delay", get: func(s *Service) string { return s.opts.Replica.UpgradeDelay.String() }},
	}
}

// shownText returns a remembered setting that a flag may override.
func shownText(name string, get func(*Service) string) setting {
	p := remembered(name, "", anyText)
	p.get = get
	return p
}

func getLogFormat(s *Service) string {
	plain := settingdef.Named("log-format").Default
	switch line := s.recall("log-format", plain); {
	case s.opts.LogFormat == "json":
		return "json"
	case s.opts.LogFormat == "text" && strings.EqualFold(line, "json"):
		return plain
	default:
		return line
	}
}

func getPeers(s *Service) string {
	v := s.Router.View()
	if v.Alone() {
		return ""
	}
	return strings.Join(v.Addrs(v.Members.All()), ",")
}

func getReplace(s *Service) string {
	if s.opts.Replace == nil {
		return ""
	}
	return strconv.Itoa(*s.opts.Replace)
}

func getPort(s *Service) string {
	_, port := cluster.HostPort(s.Router.Addr())
	return strconv.Itoa(port)
}

func getTLSPort(s *Service) string {
	if s.opts.TLS.Cert == "" {
		return "0"
	}
	return getPort(s)
}

func keepPort(s *Service, value []byte) (wrong string) {
	if string(value) != getPort(s) {
		return "Unable to listen on this port, because a member is known by its address: restart it with --listen"
	}
	return ""
}

func keepDir(s *Service, value []byte) (wrong string) {
	if string(value) != s.opts.Dir {
		return "can't set protected config"
	}
	return ""
}
