package health

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/groupopt"
)

func fieldsOf(text string) map[string]string {
	fields := make(map[string]string)
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, ":")
		fields[name] = value
	}
	return fields
}

// serving returns a group with a member for each list of fields. The first one leads.
func serving(infos ...string) *Group {
	g := &Group{Name: "the group", Serving: true}
	for id, info := range infos {
		g.Members = append(g.Members, &Member{ID: id, Name: fmt.Sprint("member ", id), State: Follower, Facts: ReadInfo(Relevant(fieldsOf(info)))})
	}
	g.Leader = g.Members[0]
	g.Leader.State = Leader
	return g
}

func kindsOf(found []*Finding) string {
	return List(found, func(f *Finding) string { return f.Severity.String() + " " + f.Name })
}

func judged(g *Group) []*Finding { return Judge(&Cluster{Groups: []*Group{g}}) }

// onDisk is a group whose data has 16 times its room.
const onDisk = "values_on_disk:1 used_memory:8000 used_memory_dataset:8000 values_sparable_bytes:7600 data_room:500 "

// ownFindings has fields of INFO, and what a member concludes from them alone.
var ownFindings = [][2]string{
	{"", ""},
	{"state_differs:1", "fault state_differs"},
	{"state_differs:1 values_reloading:1 values_damage:checksum", "fault values_damaged"},
	{"files_damaged:1", "fault files_damaged"},
	{"scrub_error:EIO", "fault files_unverified"},
	{"files_last_finding:gone files_last_finding_time:1", "warning files_repaired"},
	{"files_last_finding:gone files_last_finding_time:1 server_time_usec:90000000000", ""},
	{"scrub_last_time:1 server_time_usec:90000000000", "warning scrub_overdue"},
	{"disk_lacks_inodes:1", "warning few_inodes"},
	{"disk_low:1", "fault disk_full"},
	{"rdb_last_bgsave_status:err wal_syncs_slow:1", "fault snapshot_fails and warning disk_slow"},
	{"memory_full:1", "fault memory_full"},
	{"used_memory:10 maxmemory:10 maxmemory_policy:noeviction", "warning memory_nearly_full"},
	{"used_memory:11 maxmemory:10 maxmemory_policy:allkeys-lru", ""},
	{"member_max_memory:1000 maxmemory:900", "fault member_too_small"},
	{onDisk + "member_max_memory:1000 maxmemory:10000 disk_free_bytes:900", ""},
	{onDisk + "member_max_memory:900 maxmemory:10000 disk_free_bytes:900", "fault member_too_small"},
	{"values_damage:checksum files_last_finding:checksum files_last_finding_time:1", "fault values_damaged"},
	{"values_damage:checksum values_lost_keys:k", "fault values_lost"},
	{"values_damage:checksum values_lost_keys:k scrub_error:checksum", "fault values_lost"},
	{"values_damage:checksum values_lost_keys:k values_hung:1 values_salvaging:1", "fault values_lost"},
	{"values_spill_error:EIO", "fault spill_fails"},
	{"disk_error:hangs", "fault disk_hangs"},
	{"copy_error:EIO", "fault copy_fails"},
	{"copy_error:full copy_lacking_bytes:9 copy_fits_in_place:1", "fault copy_fails"},
	{"place1_behind:1 place2_behind:1", "fault member_behind and fault member_behind"},
	{"place1_behind:1 place1_copy_problem:slow", "fault copy_fails"},
	{"place1_awaits_permit_of:2", "fault copy_fails"},
	{"values_hung:1", "fault values_hang"},
	{"used_memory:200 used_memory_scripts:101 maxmemory:1000", "note scripts_large"},
	{"used_memory:200 used_memory_scripts:100 maxmemory:1000", ""},
	{"member_max_memory:1000 member_max_memory_too_low:1", "warning max_memory_low"},
	{"mem_held_replies:9 held_replies_stuck:1", "warning replies_stuck"},
	{"search_indexes_paused:2", "fault indexes_paused"},
	{"dropped_libraries:2", "warning libraries_dropped"},
	{"password_file_ignored:1", "warning password_file_ignored"},
	{"recent_command_over_limit:1", "warning commands_over_limit"},
	{"certificate_expires_soon:1 certificate_expires:9", "warning certificate_expires"},
	{"certificate_expires_soon:1 certificate_expires:9 server_time_usec:9000000", "fault certificate_expired"},
	{"archive_enabled:1 archive_lag_ms:31000 archive_writable:0", "fault archive_fails and fault archive_lags"},
	{"archive_enabled:1 archive_lost_files_at:9", "warning archive_lost_files"},
	{"source_state:stopped source_problem:full", "fault source_stopped"},
	{"source_state:connecting source_problem:refused", "fault source_link_down"},
	{"mass_deletion0:keys=5,first=7.1,last=7.1", "warning mass_deletion"},
	{"migration_phase:switched way_back_closed:key", "fault way_back_closed"},
}

func TestMetricsAndObserversHaveTheSameFindings(t *testing.T) {
	for _, c := range ownFindings {
		g := serving(c[0])
		require.Equal(t, c[1], kindsOf(JudgeAlone(g.Leader)), c[0])
		require.Equal(t, c[1], kindsOf(judged(g)), c[0])
	}
}

func TestAlertsNameOnlyKindsThatTheMetricHas(t *testing.T) {
	rules, err := os.ReadFile("../../packaging/monitoring/alerts.yml")
	require.NoError(t, err)
	selectors := regexp.MustCompile(`kind[=!~]+"([^"]+)"`).FindAllStringSubmatch(string(rules), -1)
	require.NotEmpty(t, selectors)
	for _, selector := range selectors {
		for kind := range strings.SplitSeq(selector[1], "|") {
			require.Regexp(t, `(fault|warning) `+kind+`\b`, fmt.Sprint(ownFindings))
		}
	}
}

func TestAllGroupsOfAClusterNeedTheArchive(t *testing.T) {
	const with = "archive_enabled:1"
	for _, c := range [][3]string{{"", "", ""}, {with, with, ""}, {with, "", "fault archive_missing"}, {"", with, "warning archive_unmarked"}} {
		masters := serving(c[0])
		require.Equal(t, c[2], kindsOf(Judge(&Cluster{Masters: masters, Groups: []*Group{masters, serving(c[1])}})))
	}
}

func TestAllGroupsOfAClusterNeedTheBackupKey(t *testing.T) {
	const with, without, differs = "option_backup_public_key:age1a", `option_backup_public_key:""`, "warning backup_key_differs"
	for _, c := range [][3]string{{without, "", ""}, {with, with, ""}, {with, without, differs}, {without, with, differs}, {with, with + "b", differs}} {
		masters := serving(c[0])
		require.Equal(t, c[2], kindsOf(Judge(&Cluster{Masters: masters, Groups: []*Group{masters, serving(c[1])}})))
	}
}

func TestFullGroupLearnsOfValuesOnDiskIfItGains(t *testing.T) {
	const full = "memory_full:1 feature_level:0.7 used_memory:1024 data_room:1024 values_sparable_bytes:896 "
	require.Contains(t, judged(serving(full))[0].Next, "values-on-disk yes, the same memory holds about 8.0 KiB")
	for _, other := range []string{"values_sparable_bytes:100", "data_cap:1000", "values_on_disk:1"} {
		require.NotContains(t, judged(serving(full + other))[0].Next, "values-on-disk", other)
	}
}

func TestFullGroupLearnsOfItsScripts(t *testing.T) {
	const full = "memory_full:1 used_memory:1024 maxmemory:1024 used_memory_scripts:"
	require.Contains(t, judged(serving(full + "512"))[0].Next, "Scripts and functions take 512 B")
	require.NotContains(t, judged(serving(full + "100"))[0].Next, "Scripts")
}

func TestSmallGroupOfAClusterNeedsValuesOnDiskToo(t *testing.T) {
	for info, want := range map[string]string{"data_room:500": "warning values_in_memory", "data_room:9000": "", "values_on_disk:1": ""} {
		masters := serving("feature_level:0.4")
		groups := []*Group{masters, serving(onDisk + "disk_free_bytes:900"), serving("feature_level:0.4 " + info)}
		require.Equal(t, want, kindsOf(Judge(&Cluster{Masters: masters, Groups: groups})), info)
	}
}

func TestFreeMemoryDependsOnTheKindOfNewData(t *testing.T) {
	require.EqualValues(t, 100, ReadInfo(fieldsOf(onDisk)).FreeFor(50, 0))
	require.EqualValues(t, 1000, ReadInfo(fieldsOf(onDisk)).FreeFor(50, 45))
	require.EqualValues(t, 300, ReadInfo(fieldsOf(onDisk+"data_cap:8300")).FreeFor(50, 45))
}

func TestMemberWithoutAnAnswerProvesNothing(t *testing.T) {
	g := serving("migration_phase:switched", "", "")
	require.Equal(t, "warning old_primary_gone", kindsOf(judged(g)))
	g.Members[2].Facts = nil
	require.Equal(t, "fault member_unknown", kindsOf(judged(g)), "the old primary may read from it")
}

func TestRestoredMembersNeedNoInit(t *testing.T) {
	g := &Group{Members: []*Member{{State: Forming}, {State: Forming}}}
	require.Contains(t, judged(g)[0].String(), "diskvctl init")
	g.Members[1].Why = "this restored member waits for the others"
	require.NotContains(t, judged(g)[0].String(), "diskvctl init")
	require.Contains(t, judged(g)[0].String(), g.Members[1].Why)
}

func TestTheHolderOfABlockingPermitIsNamedFirst(t *testing.T) {
	for _, own := range []string{"copy_error:full copy_lacking_bytes:9 copy_fits_in_place:1", "disk_error:EIO"} {
		g := serving("place1_awaits_permit_of:2", own, "", "", "")
		waiting, holder := g.Members[1], g.Members[2]
		waiting.State = Behind
		holder.State = Lost
		require.Regexp(t, "^member 1 waits for the permit .* member 2 holds .*Wait while member 2 copies", judged(g)[0].String())

		holder.State = Down
		holder.Facts = nil
		holder.Address = "host:2"
		require.Regexp(t, "member 2 holds .*Start diskvd at host:2.* member replace 2 NEW_ADDRESS$", judged(g)[0].String())
	}
}

func TestALostMajorityAsksEveryMemberForItsData(t *testing.T) {
	g := serving("", "", "")
	g.Serving = false
	g.Leader = nil
	for id, state := range []State{Waiting, Lost, Lost} {
		g.Members[id].State = state
	}
	f := judged(g)[0]
	require.Regexp(t, "diskvlog survivor names. Run it at every member.*quarantine", f.Next)
	require.NotContains(t, f.Next, "member 0")
	require.Contains(t, f.Steps, "diskvlog survivor member-0.json member-1.json member-2.json")
}

func FuzzInfo(f *testing.F) {
	for _, c := range ownFindings {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, info string) {
		for _, found := range judged(serving(info, "", info)) {
			require.True(t, found.Severity == Note || found.Remedy() != "", found.Text)
		}
	})
}

func TestAGroupWithALeaderIsNotCalledLeaderless(t *testing.T) {
	for info, want := range map[string]string{
		"values_reloading:1":     "members 1 and 2 of the group wait for damaged values",
		"values_damage:checksum": "members 1 and 2 of the group wait for damaged values",
		"values_salvaging:1":     "members 1 and 2 of the group need a value that no member has intact",
		"":                       "the group has a leader, but too few members keep up",
	} {
		g := serving("", info, info)
		g.Serving = false
		g.Members[1].State = CutOff
		g.Members[2].State = Behind
		require.Contains(t, judged(g)[0].Text, want)
	}
}

func TestAdviceAboutDamagedValues(t *testing.T) {
	for info, want := range map[string]string{
		"values_damage:checksum values_lost_keys:k scrub_error:checksum": "SET or DEL these keys",
		"values_damage:checksum values_hung:1":                           "Start any member that is down",
		"files_last_finding:checksum files_last_finding_time:1":          "Its log names any value that was lost",
	} {
		require.Contains(t, List(judged(serving(info)), (*Finding).String), want)
	}
}

func TestWhoVotesWithoutItsState(t *testing.T) {
	facts := func(info string) *Facts { return ReadInfo(fieldsOf(info)) }
	own := facts("values_accepts_backlog:1")
	require.False(t, VotesWithoutState(1, own, facts("")), "it has no leader")
	own.HasLeader = true
	require.True(t, VotesWithoutState(1, own, facts("")))
	require.False(t, VotesWithoutState(1, own, facts("place1_behind:1")))
	require.False(t, VotesWithoutState(1, own, nil))
	own.Values.AcceptsBacklog = false
	require.False(t, VotesWithoutState(1, own, facts("")))
}

func TestAdviceWhenTheLeaderLacksAValueToo(t *testing.T) {
	const waits = "values_damage:checksum values_hung:1"
	for state, want := range map[State]string{Lost: "Keep the quarantine", Hung: "rename IDENTITY"} {
		g := serving(waits, waits, map[State]string{Hung: "disk_error:EIO"}[state])
		g.Serving = false
		g.Members[0].State = CutOff
		g.Members[1].State = CutOff
		g.Members[2].State = state
		require.Contains(t, judged(g)[0].Next, want)
	}
}

func TestAnotherRetentionIsReportedWithoutAnArchive(t *testing.T) {
	g := serving("option_archive_retention:1h0m0s")
	other := *g.Leader
	other.ID, other.Facts = 1, new(*g.Leader.Facts)
	other.Facts.Options[groupopt.Retention] = "2h0m0s"
	g.Members = append(g.Members, &other)
	require.Contains(t, kindsOf(judged(g)), "note options_differ")
}

func TestAGroupCannotLoseItsOnlyMemberWithIntactValues(t *testing.T) {
	intact, damaged := ReadInfo(map[string]string{}), ReadInfo(map[string]string{"values_damage": "missing"})
	require.Equal(t, 1, CanLose([]*Facts{intact, nil, damaged}, 2))
	require.Equal(t, 0, CanLose([]*Facts{intact, damaged, damaged}, 2))
	require.Equal(t, 0, CanLose([]*Facts{damaged, damaged, damaged}, 2))
	require.Equal(t, 1, CanLose([]*Facts{intact, intact, damaged, damaged, damaged}, 3))
	require.Equal(t, 0, CanLose([]*Facts{intact}, 2))
}
