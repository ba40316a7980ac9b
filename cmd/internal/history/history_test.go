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
	w.author = author{Origin: Position{18, 2}, sent: second(5), User: "ada", Client: Client{"[::1]:4000", "billing"}}
	at := second(5).Format(TimeLayout)
	for flags, want := range map[string]bool{
		"": true, "--slot 18": true, "--slot 18.2": true, "--slot 18.1": false, "--slot 20": false,
		"--since 18.2 --until 18.2": true, "--since 18.3": false, "--until 18": true, "--until 18.1": false,
		"--since " + at + " --until " + at: true, "--since " + second(6).Format(TimeLayout): false,
		"--by bob --by ada": true, "--by bob": false, "--group 2": true, "--group 1": false,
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
		require.Equal(t, want, g.Covers(&Selection{Slot: Position{Slot: slot}}), slot)
		require.Equal(t, want, g.Covers(&Selection{Since: second(int64(slot))}), slot)
	}
	require.False(t, g.Covers(&Selection{}))
	g.Spans[0].From.Slot = 1
	require.True(t, g.Covers(&Selection{Since: second(0)}), "the group had no earlier writes")
}
