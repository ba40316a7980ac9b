package groupopt

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/wire"
)

// flags returns the flags of a command line such as "databases=4 archive=/a".
func flags(line string) Flags {
	f := Flags{Values: Values{"", "168h0m0s", "16", "yes", "mymaster", "no"}}
	for word := range strings.FieldsSeq(line) {
		name, value, _ := strings.Cut(word, "=")
		o, _ := Find(name)
		f.Values[o], f.Named = value, f.Named.With(o)
	}
	return f
}

type group struct {
	poll   Poll
	stored Stored
}

// run lets voters with these command lines run until the group has no more edits, and describes its options.
func (g *group) run(t *testing.T, lines ...string) string {
	t.Helper()
	var voters []Flags
	for _, line := range lines {
		voters = append(voters, flags(line))
	}
	for edits := 0; ; edits++ {
		e, due := g.poll.Next(&g.stored, voters)
		if !due {
			break
		}
		require.Less(t, edits, int(Count), "the edits never end")
		require.Equal(t, "+OK\r\n", string(g.stored.Apply(nil, e.Append(nil))))
	}
	var words []string
	for o := range Count {
		if value, ok := g.stored.Get(o); ok {
			words = append(words, o.String()+"="+value)
		}
	}
	return strings.Join(words, " ")
}

func TestOneMemberChangesNothing(t *testing.T) {
	var g group
	require.Empty(t, g.run(t, "", "", ""), "defaults need no entry")
	require.Equal(t, "databases=16", g.run(t, "", "databases=4", ""))
	require.Equal(t, "databases=16", g.run(t, "databases=4", "databases=4", ""))
	require.Equal(t, "databases=4", g.run(t, "databases=4", "databases=4", "databases=4"), "a rolling restart")
	require.Equal(t, "databases=4", g.run(t, "", "", ""), "a forgotten flag")
}

func TestMembersThatNeverAgreedKeepTheirFlags(t *testing.T) {
	var g group
	require.Empty(t, g.run(t, "forward=no archive=/a", "archive=/b", ""))
	own := flags("forward=no")
	require.Equal(t, own.Values, g.stored.InForce(&own, false))
}

func TestArchiveComesFromAnyVoterWithTheLongestRetention(t *testing.T) {
	for want, lines := range map[string][]string{
		"1h0m0s":   {"", "archive=/a archive-retention=1h0m0s"},
		"168h0m0s": {"archive=/a", "archive=/a archive-retention=1h0m0s"},
		"0s":       {"archive=/a", "archive-retention=0s", "archive=/a archive-retention=999h0m0s"},
	} {
		require.Equal(t, "archive=/a archive-retention="+want, new(group).run(t, lines...))
	}
}

func TestOneMemberDoesNotShortenTheArchiveOfAnOperator(t *testing.T) {
	const short = "archive-retention=1h0m0s"
	for want, lines := range map[string][]string{"168h0m0s": {"", short, ""}, "1h0m0s": {short, short, short}} {
		var g group
		g.stored.Apply(nil, Edit{Cause: Operator, Option: Archive, Value: "/a"}.Append(nil))
		require.Equal(t, "archive=/a archive-retention="+want, g.run(t, lines...))
	}
}

func TestOldFlagsDoNotUndoAnOperator(t *testing.T) {
	for _, flagsFirst := range []bool{true, false} {
		var g group
		if flagsFirst {
			g.run(t, "archive=/a")
		}
		g.stored.Apply(nil, Edit{Cause: Operator, Option: Archive, Flag: "/a"}.Append(nil))
		g.stored.Apply(nil, Edit{Cause: FirstFlags, Option: Archive, Value: "/a"}.Append(nil))
		require.Regexp(t, "^archive=( |$)", g.run(t, "archive=/a"))

		old, changed := flags("archive=/a"), flags("archive=/b")
		require.Empty(t, g.stored.InForce(&old, true)[Archive])
		require.Empty(t, g.stored.InForce(&changed, false)[Archive])
		require.Equal(t, "/b", g.stored.InForce(&changed, true)[Archive])
		require.Contains(t, g.run(t, "archive=/b"), "archive=/b")
	}
}

func TestRestoreForgetsOnlyTheArchive(t *testing.T) {
	var g group
	g.run(t, "archive=/a databases=4")
	require.Equal(t, "/a", g.stored.ForgetArchive())
	require.Equal(t, "archive-retention=168h0m0s databases=4", g.run(t, ""))
	require.Contains(t, g.run(t, "archive=/a"), "archive=/a")
}

func golden() map[string][]byte {
	var s Stored
	edit := Edit{Cause: Operator, Option: Databases, Value: "4", Flag: "16"}.Append(nil)
	s.Apply(nil, edit)
	f := Flags{Values: Values{"/a", "0s", "4", "no", "m", "no"}, Named: 5}
	return map[string][]byte{
		"900302" + "0100000034" + "020000003136":                  edit,
		"900100" + "020000002f61":                                 Edit{Cause: FirstFlags, Value: "/a"}.Append(nil),
		"3000000000000000" + "04" + "0100000034" + "020000003136": s.AppendRecord(nil),
		"05" + "020000002f61" + "020000003073" + "0100000034" + "020000006e6f" + "010000006d" + "020000006e6f": f.Append(nil),
	}
}

func TestGoldenBytes(t *testing.T) {
	for want, got := range golden() {
		require.Equal(t, want, hex.EncodeToString(got))
	}
	require.Empty(t, new(Stored).AppendRecord(nil), "an image without options keeps its bytes")
}

func TestInvalidEditChangesNothing(t *testing.T) {
	for _, e := range []Edit{
		{Cause: FirstFlags, Option: Databases, Value: "65"}, {Cause: FirstFlags, Option: Retention, Value: "-1s"},
		{Cause: FirstFlags, Option: SentinelName, Value: "a b"}, {Cause: FirstFlags, Option: Count}, {Value: "/a"},
	} {
		var s Stored
		require.Contains(t, string(s.Apply(nil, e.Append(nil))), "-ERR malformed")
		require.Zero(t, s)
	}
}

func FuzzDecoders(f *testing.F) {
	for _, b := range golden() {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if e, err := DecodeEdit(b); err == nil {
			require.Equal(t, b, e.Append(nil))
		}
		if decoded, err := DecodeFlags(b); err == nil {
			require.Equal(t, b, decoded.Append(nil))
		}
		var s Stored
		in := wire.NewReader(b)
		kind, count := record.ReadHead(in)
		if s.ReadRecord(in, count); in.Close() == nil && kind == RecordKind {
			require.Equal(t, b, s.AppendRecord(nil))
		}
	})
}

func TestACommonRetentionHoldsWithoutAnArchive(t *testing.T) {
	const long, short = "archive-retention=720h0m0s", "archive-retention=1h0m0s"
	var g group
	require.Empty(t, g.run(t, long, "", ""))
	require.Equal(t, long, g.run(t, long, long, long))
	require.Equal(t, long, g.run(t, short, long, long))
}
