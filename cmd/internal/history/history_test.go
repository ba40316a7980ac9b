package history

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func selectionOf(t *testing.T, args ...string) *Selection {
	t.Helper()
	var f Flags
	set := pflag.NewFlagSet("test", pflag.ContinueOnError)
	f.Add(set)
	require.NoError(t, set.Parse(args))
	s, err := f.Selection()
	require.NoError(t, err)
	return s
}

func second(n int64) time.Time { return time.Unix(1_800_000_000+n, 0).UTC() }

func TestSelectionOfWrites(t *testing.T) {
	w := &Write{Position: Position{20, 0}, Group: &Group{ID: 2}, Time: second(9), Cause: IndexDrop}
	w.author = author{Origin: Position{18, 2}, sent: second(5), User: "ada", Client: Client{Addr: "[::1]:4000", Name: "billing"}}
	at := second(5).Format(TimeLayout)
	for flags, want := range map[string]bool{
		"": true, "--slot 18": true, "--slot 18.2": true, "--slot 18.1": false, "--slot 20": false,
		"--since 18.2 --until 18.2": true, "--since 18.3": false, "--until 18": true, "--until 18.1": false,
		"--since " + at + " --until " + at: true, "--since " + second(6).Format(TimeLayout): false,
		"--by bob --by ada": true, "--by bob": false, "--group 2": true, "--group 1": false,
		"--slot 7 --slot 18.2": true, "--slot 18.2 --slot 19": true, "--slot 7 --slot 19": false, "--client ::1/billing": true, "--client ::1/": false,
		"--client ::1": true, "--client [::1]:4000": true, "--client billing": true, "--client [::1]:4001": false,
	} {
		s := selectionOf(t, strings.Fields(flags)...)
		require.Equal(t, want, s.HasWrite(w), flags)
		require.False(t, s.EndsBefore(w), "later steps may belong to a selected drop")
		require.Equal(t, strings.Fields(flags), strings.Fields(strings.ReplaceAll(strings.Join(s.Args(), " "), "'", "")))
	}
}

func TestShellWordsAreText(t *testing.T) {
	for text, want := range map[string]string{
		"user:3": "user:3", "": "''", "a b;$(c)": "'a b;$(c)'", "it's": `'it'\''s'`, "\x1b[2J'\xff": `$'\x1b[2J\x27\xff'`,
	} {
		require.Equal(t, want, ShellWord(text))
	}
}

func TestCoversOnlyAStartWithinASpan(t *testing.T) {
	g := &Group{ID: 1, Spans: []Span{{Point{11, second(10)}, Point{20, second(20)}}, {Point{31, second(30)}, Point{40, second(40)}}}}
	for slot, want := range map[uint64]bool{10: false, 11: true, 20: true, 21: false, 30: false, 31: true, 99: true} {
		require.Equal(t, want, g.Covers(&Selection{Slots: []Position{{Slot: slot}}}), slot)
		require.Equal(t, want, g.Covers(&Selection{Since: second(int64(slot))}), slot)
	}
	require.False(t, g.Covers(&Selection{}))
	g.Spans[0].From.Slot = 1
	require.True(t, g.Covers(&Selection{Since: second(0)}), "the group had no earlier writes")
}

func TestFlagsNeverWidenASelection(t *testing.T) {
	for _, args := range []string{
		"--slot=", "--since=", "--until=", "--prefix=", "--key=", "--by=", "--client=", "--db=", "--kind=", "--kind=pop", "--group=0", "--until=5 --until=9",
	} {
		var f Flags
		set := pflag.NewFlagSet("test", pflag.ContinueOnError)
		f.Add(set)
		require.NoError(t, set.Parse(strings.Fields(args)))
		_, err := f.Selection()
		require.Error(t, err, args)
	}
	require.ErrorContains(t, selectionOf(t, "--until", "1800000000").CheckSlots(20, 0), "write @1800000000")
	require.NoError(t, selectionOf(t, "--since", "21").CheckSlots(20, 0))
}

func TestTimesThatPeopleType(t *testing.T) {
	now := time.Date(2026, 12, 3, 14, 0, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"today": "2026-12-02T23:00:00", "yesterday": "2026-12-01T23:00:00", "06:04 UTC": "2026-12-03T06:04:00", "@1800000000": "2027-01-15T08:00:00",
		"2026-12-01 at 08:41:07 UTC": "2026-12-01T08:41:07", "Thu Dec  3 08:51:36 UTC 2026": "2026-12-03T08:51:36",
		"Thu Dec  3 01:51:36 PM CET 2026": "2026-12-03T12:51:36", "Thu, 03 Dec 2026 08:51:36 +0200": "2026-12-03T06:51:36",
		"06:04": "", "Thu Dec  3 08:51:36 EST 2026": "", "23:50 UTC": "",
	} {
		got, err := readTime(text, now)
		if want == "" {
			require.Error(t, err, text)
			continue
		}
		require.NoError(t, err, text)
		require.Equal(t, want+".000Z", got.UTC().Format(TimeLayout), text)
	}
}
