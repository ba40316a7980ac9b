package preflight

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/importer"
	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
)

// server returns a side with fields of INFO, as name=value, and with replies by the start of a command.
func server(info string, replies map[string]resp.Value) *side {
	s := &side{name: "it", info: map[string]string{}, ask: func(words ...string) (resp.Value, error) {
		for start, reply := range replies {
			if strings.HasPrefix(strings.Join(words, " "), start) {
				return reply, reply.Err()
			}
		}
		return resp.Value{}, resp.ErrorReply("NOPERM no")
	}}
	for field := range strings.FieldsSeq(info) {
		name, value, _ := strings.Cut(field, "=")
		s.info[name] = value
	}
	return s
}

func text(s string) resp.Value { return resp.Value{Kind: resp.KindBulk, Str: []byte(s)} }

func list(texts ...string) (v resp.Value) {
	for _, s := range texts {
		v.Elems = append(v.Elems, text(s))
	}
	return v
}

// requireFindings compares each finding with a regular expression.
func requireFindings(t *testing.T, got []Finding, want ...string) {
	t.Helper()
	require.Len(t, got, len(want), "%v", got)
	for i, f := range got {
		require.Regexp(t, want[i], fmt.Sprintf("%s %s: %s", f.Verdict, f.Text, f.Remedy))
	}
}

func TestSourceHasAllItsObstaclesListed(t *testing.T) {
	requireFindings(t, examineSource(server("role=master config_file=/f", map[string]resp.Value{"ACL DRYRUN": {Kind: resp.KindSimple}}), ""))
	requireFindings(t, examineSource(server("role=slave cluster_enabled=1", map[string]resp.Value{
		"COMMAND INFO CONFIG": list(""), "ACL DRYRUN mover PSYNC": text("no permissions"), "ACL DRYRUN mover CLIENT": {Kind: resp.KindSimple},
		"ACL DRYRUN mover REPL": {Kind: resp.KindSimple},
	}), "mover"), "^STOP .*cluster", "^STOP .*replica", "^STOP it lacks CONFIG:", `^STOP .*give it \+psync$`, "^note .*no config file")
	requireFindings(t, examineSource(server("role=master config_file=/f diskv_version=0.8.0 master_failover_state=waiting-for-sync",
		map[string]resp.Value{"ACL DRYRUN": {Kind: resp.KindSimple}}), ""), "^STOP .*diskv group", "^STOP .*FAILOVER")
}

func TestGroup(t *testing.T) {
	requireFindings(t, examineGroup(server("service=plain db0=keys=1 source_state=streaming", nil), false))
	requireFindings(t, examineGroup(server("service=sharded db3=keys=1", nil), false), "^STOP .*plain", "^STOP .*keys of its own.*--overwrite")
	requireFindings(t, examineGroup(server("service=plain db3=keys=1", nil), true), "^note .*keys of its own")
}

func TestMemory(t *testing.T) {
	for info, want := range map[string]string{
		"data_room=200":                         "^ok",
		"data_room=99":                          "^STOP .*--max-memory 1MiB",
		"data_room=200 used_memory_dataset=150": "^STOP .*its own keys",
		"data_room=200 used_memory_dataset=150 source_state=streaming": "^ok",
		"data_room=200 data_cap=50 maxmemory_policy=noeviction":        "^WARN .*refuse writes",
		"data_room=200 data_cap=50 maxmemory_policy=allkeys-lru":       "^WARN .*evict keys",
		"data_room=10 feature_level=0.4":                               "^STOP .*values-on-disk yes",
		"data_room=10 values_on_disk=1 disk_free_bytes=110":            "^ok",
		"data_room=10 values_on_disk=1 disk_free_bytes=100":            "^STOP .*disk space",
		"data_room=10 values_on_disk=1 data_cap=50":                    "^WARN .*evict keys",
		"data_room=9 values_on_disk=1":                                 "^STOP .*--max-memory",
	} {
		requireFindings(t, examineMemory(&importer.Report{Memory: 100, Sparable: 90}, server(info, nil)), want)
	}
}

func TestCommandsThatTheGroupLacks(t *testing.T) {
	stats := text("cmdstat_get:calls=1,\r\ncmdstat_JSON.GET:calls=2,\r\ncmdstat_ft.search:calls=0,\r\ncmdstat_module|list:calls=1,")
	requireFindings(t, examineCommands(server("", map[string]resp.Value{"INFO": stats}),
		server("", map[string]resp.Value{"COMMAND INFO get json.get": {Elems: []resp.Value{list("get"), {}}}})), "^WARN .* 1 command that the group lacks: JSON.GET:")
}

func TestSettings(t *testing.T) {
	with := func(pairs string) *side {
		return server("", map[string]resp.Value{"CONFIG GET": list(strings.Split(pairs, " ")...)})
	}
	requireFindings(t, examineSettings(with("databases 16 notify-keyspace-events g$lshzxetdabpE maxmemory 0 proto-max-bulk-len 536870912 hz 5"),
		with("databases 16 notify-keyspace-events AKE maxmemory 9 proto-max-bulk-len 1 hz 10")))
	requireFindings(t, examineSettings(with("databases 4"), with("databases 16")), "option set databases 4$")
	requireFindings(t, examineSettings(with("databases 32 maxmemory 9 notify-keyspace-events AE"), with("databases 16 maxmemory 0 notify-keyspace-events gEt")),
		"option set databases 32$", "CONFIG SET maxmemory 9$", "CONFIG SET notify-keyspace-events AE$")
	deep, old := with("json-auto-create-deep-paths yes"), with("a b")
	requireFindings(t, examineSettings(deep, old), "^WARN .*json-auto-create-deep-paths yes.*after the switch")
	requireFindings(t, examineSettings(with("bitmap-default-roaring yes"), old), "^STOP .*CONFIG SET bitmap-default-roaring no$")
	requireFindings(t, examineSettings(server("", nil), with("a b")), "^STOP it does not answer CONFIG GET")
}

func withUsers(info string, lines ...string) *side {
	var table resp.Value
	for _, line := range []string{"get @read", "set @write", "keys @read @dangerous", "info @dangerous"} {
		words := strings.Fields(line)
		table.Elems = append(table.Elems, resp.Value{Elems: []resp.Value{0: text(words[0]), 6: list(words[1:]...)}})
	}
	return server(info, map[string]resp.Value{"ACL LIST": list(lines...), "COMMAND": table})
}

func TestUsersAreComparedByTheirRights(t *testing.T) {
	group := withUsers("", "user a on ~x ~y +@all -@dangerous +info (~z +get)")
	for rules, want := range map[string][]string{
		"~y ~x +@all -keys (~z +@read -keys)": nil,
		"~z +get (~x ~y +get +set +info)":     nil,
		"~x ~y +@all (~z +get)":               {"^WARN .*differ for keys:"},
		"~x %R~y +@all -keys (~z +get)":       {"^WARN .*differ for get, info, set:"},
		"~x ~y +@all -keys":                   {"^WARN .*differ for get:"},
	} {
		requireFindings(t, examineUsers(withUsers("", "user a on "+rules), group), want...)
	}
}

func TestNoAnswerIsNeverAPass(t *testing.T) {
	refusing := func(message string) *side {
		return server("redis_version=7.2.0", map[string]resp.Value{"": {Kind: resp.KindError, Str: []byte(message)}})
	}
	requireFindings(t, examineCalls(refusing("ERR unknown command 'x'"), ""), "^STOP it lacks PSYNC, REPLCONF, REPLICAOF, CLIENT, CONFIG:")
	mute, group := refusing("ERR blocked"), withUsers("option_sentinel_name=m", "user default on #"+acl.Hash("a"))
	withoutTable := server("", map[string]resp.Value{"ACL LIST": list("user default on +get")})
	for _, got := range []Report{
		examineCalls(mute, ""), examineCommands(mute, group), examineUsers(mute, group), examineUsers(withoutTable, group), examineReplicaTLS(mute),
		examineSentinels(nil, mute, group, ports{}), examineSentinels(&Sentinels{Master: "m"}, mute, group, ports{unknown: []string{"h:1"}}),
	} {
		require.NotEmpty(t, got.With(Stop), got)
		got.AcceptUnknown()
		require.Empty(t, got.With(Stop))
	}
}

func TestUsers(t *testing.T) {
	a, b := "#"+acl.Hash("a"), "#"+acl.Hash("b")
	requireFindings(t, examineUsers(withUsers("redis_version=6.0.9", "user default on "+a+" ~* +@all"),
		withUsers("", "user default on sanitize-payload "+b+" "+a+" ~* &* +@all", "user more on")))
	got := examineUsers(withUsers("", "user a on "+a+" +get", "user b on "+a+" +get", "user c on", "user d on what", "user default on nopass"),
		withUsers("", "user a on "+b+" +get", "user b on "+a+" +set", "user default on "+a))
	requireFindings(t, got, `"a" has other passwords`, `"b" has the rules .*\+get.*\+set`, `lacks user "c"`, `rules of user "d"`, `"default" has other passwords.*default resetkeys `)
	require.NotContains(t, fmt.Sprint(got), a[1:])
}

func TestSentinels(t *testing.T) {
	watched := server("", map[string]resp.Value{"PUBSUB": {Elems: []resp.Value{{}, {Int: 3}}}})
	group := withUsers("option_sentinel_name=shop", "user default on #"+acl.Hash("a"))
	requireFindings(t, examineSentinels(nil, watched, group, ports{}), `^STOP .*redis\+sentinel://`)
	requireFindings(t, examineSentinels(&Sentinels{Master: "shop", Password: "a"}, watched, group, ports{}), "^ok")
	requireFindings(t, examineSentinels(&Sentinels{Master: "shop", User: "ada", Password: "a"}, watched, group, ports{}), `^WARN user "ada"`)
	requireFindings(t, examineSentinels(&Sentinels{Master: "shop"}, watched, group, ports{}), "^note .*sentinel-open")
	requireFindings(t, examineSentinels(&Sentinels{Master: "jobs"}, watched, group, ports{closed: []string{"h:1"}}), "^note .*sentinel-name jobs$", "^WARN .*h:1.*--sentinel-listen")
}

func TestWayBack(t *testing.T) {
	requireFindings(t, examineWayBack(server("redis_version=5.0.7", nil)), "^STOP .*upgrade it to 6.2")
	requireFindings(t, examineWayBack(server("redis_version=7.0.15", nil)), "^note .*Redis 7.0.15 can follow only if .*hash fields that expire", "^note .*does not get these")
}

func TestSourceNeedsCertificatesToFollowAGroupWithTLS(t *testing.T) {
	with := func(pairs ...string) *side { return server("", map[string]resp.Value{"CONFIG GET": list(pairs...)}) }
	own := []string{"tls-replication", "no", "tls-cert-file", "c", "tls-key-file", "k"}
	requireFindings(t, examineReplicaTLS(with()), "^WARN .*has no TLS.*--via")
	requireFindings(t, examineReplicaTLS(with("tls-replication", "no", "tls-cert-file", "")), "^WARN .*no certificates")
	requireFindings(t, examineReplicaTLS(with(own...)), "^WARN .*tls-ca-cert-file")
	requireFindings(t, examineReplicaTLS(with(append(own, "tls-ca-cert-dir", "d")...)))
}

func TestOneSideWithTLSIsAWarning(t *testing.T) {
	source := server("", map[string]resp.Value{"CONFIG GET": list("tls-replication", "no", "tls-cert-file", "c", "tls-key-file", "k", "tls-ca-cert-dir", "d")})
	requireFindings(t, examineTLS(source, true, true, false))
	requireFindings(t, examineTLS(source, false, true, true))
	requireFindings(t, examineTLS(source, false, true, false), "^WARN only the group has TLS.*directly or by Sentinel.*diskvd proxy before the switch$")
	requireFindings(t, examineTLS(source, true, false, false), "^WARN only the source has TLS.*directly or by Sentinel.*--tls-cert-file$")
}

func TestAdviceKeepsTheRightsOfSentinelClients(t *testing.T) {
	commands, channels := strings.Join(acl.DiscoveryCommands, " "), strings.Join(acl.DiscoveryChannels, " ")
	added := "~a* &a* " + channels + " +@all -@dangerous " + commands
	for _, c := range []struct{ theirs, own, want string }{
		{"~a* &a* +@all -@dangerous", added, ""},
		{"~a* &a* +@all -@dangerous +info", added, ""},
		{"~a* &a* +@all -@dangerous", added + " -@dangerous", ""},
		{"~a* &a* +@all", added, "differ for keys: .*for Sentinel clients, " + regexp.QuoteMeta(commands+" "+channels) + "$"},
		{"~* &* +@all +info (~b +get)", added, "for Sentinel clients, " + regexp.QuoteMeta(strings.TrimPrefix(commands, "+info ")) + "$"},
		{"~* &* +get", "~* &* +info -@dangerous", "ACL LIST$"},
	} {
		source := withUsers("", "user app on "+c.theirs)
		got := Report(examineUsers(source, withUsers("", "user app on "+c.own))).With(Warn, Stop)
		if c.want == "" {
			requireFindings(t, got)
			continue
		}
		requireFindings(t, got, c.want)
		_, further, _ := strings.Cut(got[0].Remedy, "for Sentinel clients, ")
		requireFindings(t, examineUsers(source, withUsers("", "user app on "+c.theirs+" "+further)))
	}
}

func TestRolesCountAsSelectors(t *testing.T) {
	source := withUsers("", "role r ~a* -@all +get (~b* +keys)", "role w ~c* -@all +set", "user app on -@all role=r,w")
	requireFindings(t, examineUsers(source, withUsers("")), `^WARN the group lacks user "app".*no roles`)
	requireFindings(t, examineUsers(source, withUsers("", "user app on ~a* +get")), "differ for keys, set:")
	requireFindings(t, examineUsers(source, withUsers("", "user app on ~a* +get (~b* +keys) (~c* +set)")))
}

func TestEachMemberMustReachTheSameSource(t *testing.T) {
	start := &switchover.Edit{Source: "10.0.0.1:6379", Sentinels: switchover.Sentinels{Master: "m"}}
	source, good := server("run_id=r", nil), list("r", "", start.Source)
	refusal := func(text string) resp.Value { return resp.Value{Kind: resp.KindError, Str: []byte(text)} }
	for want, reply := range map[string]resp.Value{
		"^STOP .*another server":                            list("other", "", start.Source),
		"^STOP .*refused: check the firewall":               list("", "connect: connection refused", ""),
		"^STOP .*unknown authority: .*--source-ca-file":     list("", "TLS: x509: certificate signed by unknown authority", ""),
		"^STOP .*WRONGPASS: give the URL a user":            list("", "the login failed: WRONGPASS", ""),
		`^STOP .*NOPERM: .*\+psync`:                         list("r", "NOPERM", ""),
		"^WARN .*could not follow a failover":               list("r", "", ""),
		"^STOP .*Sentinels name 10.0.0.2:6379":              list("r", "", "10.0.0.2:6379"),
		"^STOP .*too old.*upgrade to 0.8.*--accept-unknown": refusal("ERR syntax error"),
		`^STOP .*\+replicaof$`:                              refusal("NOPERM no"),
		"^STOP .*unknown whether.*CLUSTERDOWN":              refusal("CLUSTERDOWN no leader"),
	} {
		got := examineMembers(start, source, []attempt{{"a", good, nil}, {"b", reply, reply.Err()}, {"c", reply, reply.Err()}})
		requireFindings(t, got, want)
		require.Regexp(t, "^at b, c, ", got[0].Text)
	}
	start.Source = "127.0.0.1:6379"
	requireFindings(t, examineMembers(start, source, []attempt{{"a", list("", "connection refused", ""), nil}}), "loopback address means the member's own machine")
}

func TestOnlyARefusedLoginLocksAUserOut(t *testing.T) {
	source := withUsers("", "user absent on >a", "user other on >a", "user narrower on >a ~* +@all", "user unused on >a")
	group := withUsers("", "user other on >b", "user narrower on >a ~* +get")
	requireFindings(t, LockedOut(source.ask, group.ask, []string{"absent", "other", "narrower"}), `lacks user "absent"`, `"other" has other passwords`)
}
