package acl_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/acl"
	"diskv/internal/wire"
)

func set(tb testing.TB, all *acl.Users, rules string) *acl.Users {
	tb.Helper()
	next, refusal := all.Set("u", strings.Fields(rules), nil)
	require.Empty(tb, refusal)
	return next
}

func TestGoldenEncoding(t *testing.T) {
	require.Equal(t, golden.Hex(`0100000000000000 01 01000000
		07000000 64656661756c74 0000000000000000 06000000
		02000000 6f6e 06000000 6e6f70617373 01000000 28 02000000 7e2a 02000000 262a 05000000 2b40616c6c`),
		acl.New().WithAllChannels(true).Append(nil))
}

func TestEditLeavesOlderUsersUnchanged(t *testing.T) {
	old := set(t, acl.New(), "on >a >b %R~k &c +get +set (+del)")
	before := old.Append(nil)
	set(t, old, "<a %W~k &d -get clearselectors (+ping)")
	_, refusal := old.Set("u", []string{"off", "wrong"}, nil)
	require.Contains(t, refusal, "'wrong': Syntax error")
	old.Delete([]string{"u"})
	require.Equal(t, before, old.Append(nil))
}

func TestUserHasLimits(t *testing.T) {
	all := set(t, acl.New(), strings.Repeat("(+get) ", 300))
	for _, rule := range []string{"(+get) ", "~" + strings.Repeat("k", 300)} {
		_, refusal := all.Set("u", strings.Fields(strings.Repeat(rule, 300)), nil)
		require.Contains(t, refusal, "at most")
	}
	refusal := ""
	for i := 0; refusal == ""; i++ {
		all, refusal = all.Set(fmt.Sprint(i), []string{"~" + strings.Repeat("k", 60<<10)}, nil)
	}
	require.Contains(t, refusal, "delete some")
}

func TestFirstPasswordReplacesOnlyNopass(t *testing.T) {
	u := acl.New().WithFirstPassword(acl.Hash("a")).WithFirstPassword(acl.Hash("b")).Get("")
	require.True(t, u.Accepts(acl.Hash("a")))
	require.False(t, u.Accepts(acl.Hash("b")))
	require.False(t, u.Accepts(""))
}

const sample = "reset on >p %R~* %W~* ~a &b +@read -get +select|0 (%W~b allchannels +@all -client|id db=3,1) (resetdbs) ()"

// Every accepted edit must survive a snapshot.
func FuzzRules(f *testing.F) {
	f.Add(sample)
	f.Add(`+a|b +a -a|b + %R ("~\x29" '&(')`)
	f.Fuzz(func(t *testing.T, rules string) {
		if all, refusal := acl.New().Set("u", strings.Split(rules, " "), nil); refusal == "" {
			in := wire.NewReader(all.Append(nil))
			decoded := acl.Decode(in)
			require.NoError(t, in.Close())
			require.Equal(t, all.Append(nil), decoded.Append(nil))
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add(set(f, acl.New(), sample).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		in := wire.NewReader(b)
		if all := acl.Decode(in); in.Close() == nil {
			require.Equal(t, b, all.Append(nil))
		}
	})
}

func TestRulesMayNameOnlyWhatSomeServerHas(t *testing.T) {
	known := acl.Catalog{{Name: "get"}, {Name: "script"}, {Name: "script", Sub: "load"}, {Name: "debug"}, {Name: "debug", Sub: "sleep"}}
	all, refusal := acl.New().Set("u", strings.Fields("+@all -vadd -script|debug -module +module|list -@search -json.set +debug|segfault"), known)
	require.Empty(t, refusal)
	later := func(c acl.Command) acl.Reason {
		return all.Named("u").Check(&acl.Request{Command: c}, unbounded{}).Reason
	}
	for _, c := range []acl.Command{{Name: "vadd"}, {Name: "module", Sub: "load"}, {Name: "ft.info", Categories: []string{"@search"}}} {
		require.Equal(t, acl.NoCommand, later(c), c)
	}
	require.Equal(t, acl.Allowed, later(acl.Command{Name: "module", Sub: "list"}))
	for _, misspelt := range []string{"-vad", "+module|lst", "-script|debg", "-@serach", "-jsn.set"} {
		_, refusal = all.Set("u", []string{misspelt}, known)
		require.Contains(t, refusal, "Unknown command", misspelt)
	}
}

type unbounded struct{}

func (unbounded) Match(_, _ []byte) bool { return true }
func (unbounded) Visit(int) bool         { return true }

func TestDatabaseRulesAreNewInLevelTwo(t *testing.T) {
	require.Equal(t, golden.Hex("03000000 6f6666 01000000 28 06000000 64623d312c32 05000000 2d40616c6c"),
		bytes.SplitAfter(set(t, acl.New(), "DB=2,1,2").Append(nil), golden.Hex("75 0000000000000000 04000000"))[1])
	_, refusal := acl.New().SetDated("u", []string{"alldbs"})
	require.Equal(t, "ERR Error in ACL SETUSER modifier 'alldbs': Syntax error", refusal)
}

func TestARevisedRuleIsEncodedInUpperCase(t *testing.T) {
	before, _ := acl.New().Set("u", []string{"+@read"}, nil)
	after, _ := before.Set("u", []string{"+@hash", "-@admin"}, nil)
	after.ReviseNewRules(before)
	want := golden.Hex(`
		06000000 03000000 6f6666 01000000 28 05000000 2d40616c6c // off ( -@all
		06000000 2b4072656164 06000000 2b4068617368              // +@read +@hash
		07000000 2d4041444d494e                                  // -@ADMIN`)
	require.Equal(t, string(want), after.Named("u").Definition())
	require.True(t, acl.Defined("u", string(want)).HasRevisedRules())
	require.Equal(t, "user u off resetchannels -@all +@read +@hash -@admin", after.Named("u").Line())
}
