package monitor

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
)

// world holds the reports of running members by address. "2:1" is member 1 of group 2.
type world map[string]*memberReport

// add adds a group with a letter for each member: L leads, f follows, w waits for a leader,
// r lost its disk, e is empty, - is down, j joins, ? joins but is down, n is a new machine in
// an old place, ! is such a machine but down, d is drained, x leaves, and a space is a free place.
func (w world) add(group uint64, letters string) world {
	for i, letter := range letters {
		r := &memberReport{Group: group, Member: i, Ready: true, Shards: &reportShards{}}
		r.Role = map[rune]string{'L': "leader", 'f': "follower", 'w': "candidate", 'r': "recovering", 'e': "forming",
			'j': "joining", 'n': "recovering", 'd': "follower", 'x': "follower"}[letter]
		r.Info = make(map[string]string)
		r.Disk.Dir, r.Slots.Last = fmt.Sprint("/my data/", i), uint64(i)
		if leader := strings.Index(letters, "L"); leader >= 0 && letter != 'w' {
			r.Leader = &leader
			r.Info["leader"] = fmt.Sprint(leader)
		}
		if strings.ContainsAny(letters, "j?n!dx ") {
			r.Membership = 1
		}
		for j, other := range letters {
			if other != ' ' {
				r.Members = append(r.Members, reportMember{
					Member: j, Address: fmt.Sprint(group, ":", j), Role: map[rune]string{'f': "follower", 'd': "follower", 'x': "follower"}[other],
					Joining: other == 'j' || other == '?', Leaving: other == 'x', Drained: other == 'd', New: other == 'n' || other == '!',
				})
			}
		}
		if !strings.ContainsRune("-?! ", letter) {
			w[fmt.Sprint(group, ":", i)] = r
		}
	}
	return w
}

// shows adds fields such as "disk_low:1" to the INFO of a member.
func (r *memberReport) shows(fields string) {
	for field := range strings.FieldsSeq(fields) {
		name, value, _ := strings.Cut(field, ":")
		r.Info[name] = value
	}
}

func showing(fields string) func(*memberReport) {
	return func(r *memberReport) { r.shows(fields) }
}

// sharded returns shardmasters and two groups. Only the shardmasters list group 2.
func sharded(masters, one, two string) world {
	w := world{}.add(0, masters).add(1, one).add(2, two)
	for _, r := range w {
		r.Config = &reportConfig{Number: 3, Groups: []reportGroup{{Group: 1, Addresses: []string{"1:0", "1:1", "1:2"}}}}
		if r.Group == shardmasters {
			r.Config.Groups = append(r.Config.Groups, reportGroup{Group: 2, Addresses: []string{"2:0", "2:1", "2:2"}})
		}
	}
	return w
}

func (w world) survey(self string) *survey {
	s := &survey{own: w[self], answers: make(map[string]answer)}
	if s.own.Config != nil {
		s.shardmasters = []string{"0:2", "0:0"}
	}
	for addrs := s.unasked(); len(addrs) > 0; addrs = s.unasked() {
		for _, addr := range addrs {
			text, err := json.Marshal(w[addr])
			if w[addr] == nil {
				err = errors.New("dial: connection refused")
			}
			s.take(addr, text, err)
		}
	}
	return s
}

// agreed requires that all members show the same, and returns it.
func (w world) agreed(t *testing.T) (c *cluster) {
	t.Helper()
	shown := make(map[string]bool)
	for self := range w {
		c = w.survey(self).cluster()
		require.Equal(t, self, c.Self)
		c.Self = ""
		text, err := json.Marshal(c)
		require.NoError(t, err)
		shown[string(text)] = true
	}
	require.Len(t, shown, 1)
	return c
}

func TestEveryMemberNamesTheStateAndTheNextStep(t *testing.T) {
	plain := func(letters string) world { return world{}.add(1, letters) }
	with := func(w world, addr string, change func(*memberReport)) world {
		change(w[addr])
		return w
	}
	archived := func() world {
		w := plain("Lff")
		for _, addr := range []string{"1:0", "1:1", "1:2"} {
			w = with(w, addr, showing("archive_enabled:1"))
		}
		return w
	}
	expiring := showing("certificate_expires:86400 certificate_expires_soon:1 certificate_flag:--tls-ca-file")
	low := showing("disk_low:1 disk_free_bytes:1048576 disk_min_free_bytes:3145728")
	for _, tt := range []struct {
		world     world
		condition health.Condition
		canLose   int
		text      string
	}{
		{plain("fLf"), health.Healthy, 1, "The group survives the loss of one member"},
		{plain("Lffff"), health.Healthy, 2, "loss of 2 members"},
		{plain("L"), health.Unreplicated, 0, "only copy"},
		{plain("Lf"), health.AtRisk, 0, "One more failure stops the group"},
		{plain("Lf-"), health.AtRisk, 0, "Member 2 is down. Start diskvd at 1:2."},
		{plain("Lf-ff"), health.Degraded, 1, "Member 2 is down"},
		{plain("Lfw"), health.AtRisk, 0, "network between 1:2 and 1:0"},
		{plain("Lrf"), health.AtRisk, 0, "recovers by itself"},
		{plain("Lf-"), health.AtRisk, 0, "diskvctl --addr 1:0 member replace 2 NEW_ADDRESS"},
		{plain("f  Lf"), health.Healthy, 1, "loss of one member"},
		{plain(" -  Lf"), health.AtRisk, 0, "Member 1 is down"},
		{plain("Lj"), health.Changing, 0, "The group grows from 1 to 2 members. While it grows, no member may fail."},
		{plain("Lffjj"), health.Changing, 1, "grows from 3 to 5 members. While it grows, one member may fail."},
		{plain("Lff?"), health.Degraded, 1, "member remove 3"},
		{plain("Lffx"), health.Changing, 1, "Member 3 leaves"},
		{plain("Lfn"), health.AtRisk, 0, "Member 2 has a new machine"},
		{plain("Lf!"), health.AtRisk, 0, "diskvd --join 1:0 --listen 1:2"},
		{plain("Lfd"), health.Maintenance, 1, "member undrain 2"},
		{plain("w--jj"), health.Unavailable, 0, "Start diskvd at 1:1 and 1:2."},
		{plain("wrrj"), health.Unavailable, 0, "member-2.json member-3.json # at the member that it names, with --quarantined if it says so; " +
			"then copy the file new-group.snap to the others diskvlog recover --force-new-group --dir DIR"},
		{with(plain("Lff"), "1:1", func(r *memberReport) { r.Members[2].DiskLostAt = 60 }), health.Healthy, 1, "Member 2 lost its disk on 1970-01-01 at 00:01"},
		{sharded("Lff", "fLf", "f  Lfj"), health.Changing, 1, "Group 2 grows from 3 to 4"},
		{plain("L--"), health.Unavailable, 0, "Start diskvd at 1:1 and 1:2"},
		{plain("www"), health.Unavailable, 0, "An election"},
		{plain("wr-"), health.Unavailable, 0, "member 1 lost its disk. Start diskvd at 1:2"},
		{plain("w-rrr"), health.Unavailable, 0, "Start diskvd at 1:1"},
		{plain("wrrwr"), health.Unavailable, 0, "diskvlog survivor member-0.json member-1.json member-2.json member-3.json member-4.json" +
			" # at the member that it names, with --quarantined if it says so; " +
			"then copy the file new-group.snap to the others diskvlog recover --force-new-group --dir DIR"},
		{plain("rrr"), health.Unavailable, 0, "backup"},
		{plain("eee"), health.Unavailable, 0, "diskvctl init 1:0"},
		{plain("ee-"), health.Unavailable, 0, "Start diskvd at 1:2"},
		{with(plain("Lff"), "1:1", low), health.Degraded, 1, "2.0 MiB on the disk of /my data/1 at 1:1"},
		{with(plain("Lff"), "1:0", showing("disk_free_bytes:1 disk_min_free_bytes:2")), health.Degraded, 1, "low on disk space"},
		{with(plain("Lff"), "1:0", low), health.Refusing, 1, "Reads and deletes work"},
		{with(plain("Lff"), "1:0", showing("memory_full:1 maxmemory_policy:noeviction")), health.Refusing, 1, "--max-memory"},
		{with(plain("wLf"), "1:0", func(r *memberReport) { r.Role, r.Leader = "leader", new(0) }), health.AtRisk, 0, "Member 0 runs, but"},
		{with(archived(), "1:0", showing("archive_lag_ms:2000")), health.Healthy, 1, "survives"},
		{with(archived(), "1:0", showing("archive_lag_ms:90000")), health.Degraded, 1, "the last 1m30s"},
		{with(archived(), "1:2", showing("archive_enabled:0")), health.Degraded, 1, "the same --archive"},
		{with(archived(), "1:2", showing("archive_writable:0")), health.Degraded, 1, "Member 2 cannot write the archive"},
		{with(plain("Lff"), "1:0", showing("maxmemory:900 member_max_memory:1000")), health.Degraded, 1, "--max-memory 1800"},
		{with(plain("Lff"), "1:1", showing("archive_enabled:1")), health.Degraded, 1, "the same --archive"},
		{with(plain("Lff"), "1:1", showing("certificate_expires:86400")), health.Healthy, 1, "survives"},
		{with(with(plain("Lff"), "1:1", expiring), "1:2", expiring), health.Degraded, 1, "Members 1 and 2 of the group have a certificate in --tls-ca-file that expires on 1970-01-02"},
		{sharded("Lff", "fLf", "ffL"), health.Healthy, 1, "Each group survives"},
		{sharded("Lff", "fL-", "-fL"), health.AtRisk, 0, "stops group 1 or group 2"},
		{sharded("Lff", "fL-", "---"), health.Unavailable, 0, "keys of group 2 fail"},
		{sharded("w--", "fLf", "ffL"), health.AtRisk, 0, "Reads and writes work. Without the shardmasters"},
	} {
		c := tt.world.agreed(t)
		text := fmt.Sprint(c.Summary, c.Findings)
		require.Contains(t, text, tt.text)
		require.Equal(t, tt.condition, c.Condition, text)
		require.Equal(t, tt.canLose, c.CanLose, text)
		for _, dangerous := range []string{"--force-new-group", "diskvctl init"} {
			require.Equal(t, strings.Contains(tt.text, dangerous), strings.Contains(text, dangerous), text)
		}
	}
}

func TestMemberThatOnlyItsLeaderHearsStillVotes(t *testing.T) {
	w := world{}.add(1, "Lff")
	delete(w, "1:2")
	c := w.survey("1:1").cluster()
	require.Equal(t, 1, c.CanLose)
	require.Contains(t, c.Findings[0].Next, "from 1:1 to 1:2")
}

func TestMemberWithAnOldMembershipShowsTheNewOne(t *testing.T) {
	w := world{}.add(1, "Lff j")
	w["1:1"] = world{}.add(1, "Lff")["1:1"]
	w["1:0"].Slots.Commit = 5000
	c := w.agreed(t)
	require.Equal(t, []task{{Title: "Member 4 joins, and copies the log from its leader", Total: 5000, Unit: "slots"}}, c.Tasks)
	require.Empty(t, c.Findings)
}

func TestEachEventAppearsOnceWithItsFirstTime(t *testing.T) {
	w := world{}.add(1, "Lff")
	w["1:0"].Events = []event{{Time: 2, Topic: "drain", Text: "on"}, {Time: 3, Topic: "drain", Text: "off"}, {Time: 8, Topic: "drain", Text: "on"}}
	w["1:2"].Events = []event{{Time: 1, Topic: "drain", Text: "on"}, {Time: 4, Topic: "drain", Text: "off"}, {Time: 5, Topic: "other", Text: "off"}}
	var shown []string
	for _, e := range w.agreed(t).Events {
		shown = append(shown, fmt.Sprint(e.Text, e.Time))
	}
	require.Equal(t, []string{"on8", "off5", "off3", "on1"}, shown)
}

func TestPageJudgesTheInfoOfMembersWithoutItsDetails(t *testing.T) {
	for field, kind := range map[string]string{
		"way_back_closed": "way_back_closed", "archive_error": "archive_fails", "scrub_error": "files_unverified",
		"place2_contradiction": "old_copy", "overridden_archive": "options_differ",
	} {
		w := world{}.add(1, "Lff")
		w["1:1"].Info = map[string]string{field: "private"}
		c := w.agreed(t)
		require.Equal(t, kind, c.Findings[0].Kind)
		text, err := json.Marshal(c.shownTo(rights{}, "1:1"))
		require.NoError(t, err)
		require.NotContains(t, string(text), "private")
	}
}

func TestFullDisksAreOneFinding(t *testing.T) {
	w := world{}.add(1, "Lff")
	for _, r := range w {
		r.shows("disk_low:1 disk_min_free_bytes:1048576 snapshot_status:err")
	}
	require.Len(t, w.agreed(t).Findings, 1)
}

func TestProgressOfRecoveriesAndMigrations(t *testing.T) {
	w := sharded("Lff", "Lfr", "Lfr")
	w["1:2"].Receiving.Bytes, w["1:2"].Receiving.TotalBytes = 10, 40
	w["1:2"].Receiving.Throughput, w["1:2"].Receiving.Source = 5, new(1)
	w["2:2"].Slots.Applied, w["2:0"].Slots.Commit = 5, 9
	w["2:0"].Shards.Moves = []reportMove{{Way: "to", Group: 1, Config: 3, Shards: 60, Kept: 40, Bytes: 900, KeptBytes: 100}}
	w["1:0"].Shards.Moves = []reportMove{{Way: "from", Group: 2, Config: 3, Shards: 70}}
	require.Equal(t, []task{
		{Title: "Member 2 of group 1 copies a snapshot from member 1", Done: 10, Total: 40, Unit: "bytes", Throughput: 5},
		{Title: "Member 2 of group 2 copies the log from its leader", Done: 5, Total: 9, Unit: "slots"},
		{Title: "Shards move from group 2 to group 1", Done: 100, Total: 1000, Unit: "bytes"},
	}, w.agreed(t).Tasks)
}

func TestLeavingGroupCountsUntilItIsDrained(t *testing.T) {
	for settled, want := range map[uint64]health.Condition{2: health.Unavailable, 3: health.Healthy} {
		w := sharded("Lff", "Lff", "---")
		for _, addr := range []string{"0:0", "0:1", "0:2"} {
			g := &w[addr].Config.Groups[1]
			g.Leaving, g.Drained, g.Settled = true, new(true), &settled
		}
		require.Equal(t, want, w.agreed(t).Condition)
	}
	w := sharded("---", "Lff", "---")
	w["1:0"].Shards.Moves = []reportMove{{Way: "from", Group: 2, Peers: []string{"2:0"}}}
	require.Equal(t, "group 2 is unavailable", w.agreed(t).Tasks[0].Blocked)
}

func TestRightsEndAtTheOwnGroup(t *testing.T) {
	w := sharded("Lff", "Lff", "Lff")
	for _, r := range w {
		private := fmt.Sprint("private-", r.Group)
		r.Slow, r.Programs = []reportSlow{{Arguments: private, Client: private}}, []program{{Name: private}}
	}
	c := w.survey("1:1").cluster()
	for granted, want := range map[rights]int{{}: 0, {Clients: true}: 1, {Arguments: true}: 6, {true, true, true}: 7} {
		text, err := json.Marshal(c.shownTo(granted, "2:0"))
		require.NoError(t, err)
		require.Equal(t, want, strings.Count(string(text), "private-"))
		require.Equal(t, want, strings.Count(string(text), "private-1"))
	}
}

// Members of different releases exchange reports, so no field may change its name or type.
func TestReportOfTheFirstReleaseIsUnderstood(t *testing.T) {
	text, err := os.ReadFile("testdata/report.json")
	require.NoError(t, err)
	in := json.NewDecoder(strings.NewReader(string(text)))
	in.DisallowUnknownFields()
	require.NoError(t, in.Decode(new(memberReport)))
	r, err := decodeReport(text)
	require.NoError(t, err)
	require.True(t, r.Members[0].counts())
}

func FuzzReport(f *testing.F) {
	w := sharded("Lff", "Lfr j", "wrr")
	for addr, r := range w {
		text, _ := json.Marshal(r)
		f.Add(addr, text)
	}
	f.Fuzz(func(_ *testing.T, addr string, text []byte) {
		s := w.survey("1:1")
		s.take(addr, text, nil)
		s.cluster().shownTo(rights{}, addr)
	})
}

func TestEventsOutlastTheirOnlyObserver(t *testing.T) {
	w := world{}.add(1, "Lff")
	w["1:0"].Events = []event{{Time: 1, Topic: "ballot", Text: "elected"}}
	c := w.survey("1:1").cluster()
	delete(w, "1:0")
	for range 2 {
		s := w.survey("1:1")
		s.earlier = c.journals
		c = s.cluster()
		require.Len(t, c.Events, 1)
	}
}

func TestAFaultOutranksAMassDeletionInTheHeadline(t *testing.T) {
	w := world{}.add(1, "Lff")
	headline := func() health.Condition {
		c := w.agreed(t)
		c.Groups[0].Condition = health.Deleted
		c.conclude()
		require.NotContains(t, c.Summary, "shardmasters")
		return c.Condition
	}
	w["1:1"].Certificate = &reportCertificate{Expires: 86400, Soon: true, Flag: "--tls-ca-file"}
	require.Equal(t, health.Deleted, headline(), "that is a warning")
	w["1:2"].Info = map[string]string{"archive_error": "down"}
	require.Equal(t, health.Degraded, headline())
}

func TestTheCommandForBackupsNamesItsGroup(t *testing.T) {
	c := sharded("Lff", "fLf", "ffL").agreed(t)
	require.Equal(t, "diskvctl --addr 2:2 option set archive LOCATION", c.group(2).ArchiveCommand)
}

func TestALossOfArchivedFilesOutlastsItsLeader(t *testing.T) {
	w := world{}.add(1, "Lff")
	for addr, r := range w {
		r.Archive = &reportArchive{Erased: addr == "1:2"}
	}
	require.True(t, w.agreed(t).Groups[0].Archive.Erased)
}
