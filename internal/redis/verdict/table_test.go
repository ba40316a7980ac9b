package verdict

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
)

const lastColumn = EndsWrites

func errorValue(text string) resp.Value { return resp.Value{Kind: resp.KindError, Str: []byte(text)} }

// columnsBy returns all columns for which has holds.
func columnsBy(has func(Column) bool) (all Column) {
	for c := Column(1); c <= lastColumn; c <<= 1 {
		if has(c) {
			all |= c
		}
	}
	return all
}

func columnsOf(text string) Column { return columnsBy(func(c Column) bool { return c.Has(text) }) }

var verbs = regexp.MustCompile(`%[.0-9]*[a-z]`)

// example returns a text for a format.
func example(format string) string { return verbs.ReplaceAllString(format, "7") }

// literals returns all strings in a source file.
func literals(t *testing.T, file string) (all []string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	require.NoError(t, err)
	for node := range ast.Preorder(f) {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, err := strconv.Unquote(literal.Value)
			require.NoError(t, err)
			all = append(all, text)
		}
	}
	return all
}

func TestEachNamedRefusalHasItsColumnsInRelease07(t *testing.T) {
	for _, r := range table {
		if r.pattern.named == "" {
			continue
		}
		text := example(r.pattern.named)
		require.True(t, r.pattern.matches(nil, []byte(text)), text)
		require.Equal(t, r.columns, columnsIn07(text),
			"a member or proxy of release 0.7 decides otherwise after %q: keep its code, and the words by which the last rows of the table match it", text)
	}
}

func TestEachTextHasARow(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "table.go", nil, 0)
	require.NoError(t, err)
	inTable := map[string]bool{}
	for node := range ast.Preorder(f) {
		if name, ok := node.(*ast.Ident); ok {
			inTable[name.Name] = true
		}
	}
	f, err = parser.ParseFile(token.NewFileSet(), "texts.go", nil, 0)
	require.NoError(t, err)
	for node := range ast.Preorder(f) {
		if spec, ok := node.(*ast.ValueSpec); ok {
			require.True(t, inTable[spec.Names[0].Name], "add a row for %s to table.go", spec.Names[0].Name)
		}
	}
}

// A script may return any text. So the texts here are all words that either release knows: alone, shortened, and in pairs.
func TestAnyTextHasTheColumnsOfRelease07(t *testing.T) {
	words := append(literals(t, "release07_test.go"), "", "ERR ", "x")
	for _, r := range table {
		p := r.pattern
		words = append(words, p.code, example(p.named), string(p.beginning), string(p.middle), string(p.tail))
	}
	slices.Sort(words)
	words = slices.Compact(words)
	for _, first := range words {
		requireAsIn07(t, first[:max(len(first)-1, 0)])
		requireAsIn07(t, first[min(len(first), 1):])
		requireAsIn07(t, first+" x")
		for _, second := range words {
			requireAsIn07(t, first+second)
		}
	}
}

func requireAsIn07(t *testing.T, text string) {
	t.Helper()
	want, reply := columnsIn07(text), resp.AppendError(nil, text)
	require.Equal(t, want, columnsOf(text), text)
	require.Equal(t, want, columnsBy(func(c Column) bool { return c.HasReply(reply) }), text)
}

func TestColumns(t *testing.T) {
	for text, want := range map[string]Column{
		"ERR syntax error":  0,
		"WRONGTYPE wrong":   0,
		"NOPERM no":         passes,
		"MOVED 1 a:1":       elsewhere | NotOfRedis | EndsLink | EndsWrites,
		"CLUSTERDOWN down":  again | invitesRetry | LosesRead | NotOfRedis | EndsLink,
		"UNKNOWNRESULT may": unknown | LosesRead | NotOfRedis,
		"IOERR unreadable":  LosesRead | NotOfRedis,

		// The store and the members differ about these on purpose.
		OverTimeLimit:               LosesRead | NotOfRedis | FailsLikeARead | EndsCount,
		UploadIncomplete:            LosesRead | NotOfRedis | EndsCount,
		example(ValueLostFormat):    LosesRead | NotOfRedis | FailsLikeARead,
		Discarded + NoWorkingMemory: LosesRead | NotOfRedis | FailsLikeARead,

		Discarded + OutOfMemory:        LosesRead | NotOfRedis | AtMaxmemory | QuotesMaxmemory,
		"ERR script: " + OutOfMemory:   QuotesMaxmemory,
		"ERR script: " + ValueTooLarge: NotOfRedis,

		// The packages that make these cannot import this one.
		release.TooNew("GETEX", release.Current, release.Initial): refused | NotOfRedis,
		"ERR " + (&resp.ProtocolError{Reason: "bad"}).Error():     again,
	} {
		require.Equal(t, want, columnsOf(text), text)
	}
}

func TestOnlyErrorsHaveColumns(t *testing.T) {
	const all = ^Column(0)
	require.False(t, all.HasReply(nil))
	require.False(t, all.HasReply([]byte("+"+OutOfMemory+"\r\n")))
	require.False(t, all.HasValue(resp.Value{Kind: resp.KindBulk, Str: []byte(OutOfMemory)}))
	require.Equal(t, Decided, Of(resp.Value{Kind: resp.KindSimple, Str: []byte(Overloaded)}))
}

func TestVerdicts(t *testing.T) {
	const tooLarge = " (--max-value-bytes)"
	for text, want := range map[string]Verdict{
		"ERR syntax error": Decided, OutOfMemory: Decided, "STALESEQ old": Decided,
		LowDisk: Refused, "ERR x" + tooLarge: Refused,
		Overloaded: Again, TooManyClients: Again, "ERR Protocol error" + tooLarge: Again,
		"MOVED 1 a:1": Elsewhere, "MOVED" + tooLarge: Elsewhere,
		"UNKNOWNRESULT may": Unknown, "UNKNOWNRESULT" + tooLarge: Unknown,
	} {
		require.Equal(t, want, Of(errorValue(text)), text)
		require.Equal(t, want != Decided || text == "STALESEQ old", Reserved([]byte(text)), text)
	}
}

func TestASessionForgetsRefusalsWhoseReasonPasses(t *testing.T) {
	for text, want := range map[string]bool{
		OutOfMemory: true, NoReplicas: true, Discarded + NoReplicas: true, Discarded + LowDisk: true,
		LowDisk: false, "ERR syntax error": false, Discarded + "syntax error": false,
	} {
		require.Equal(t, want, Forgotten(errorValue(text)), text)
	}
}

func TestAskingAllocatesNothing(t *testing.T) {
	reply := resp.AppendError(nil, OverTimeLimit)
	require.Zero(t, testing.AllocsPerRun(10, func() { EndsCount.HasReply(reply) }))
	require.Zero(t, testing.AllocsPerRun(10, func() { InvitesRetry(TryAgain) }))
}

func TestTheQuestionsOfSeveralColumnsGoByTheCode(t *testing.T) {
	for question, codes := range map[Column][]string{
		NotRun:      {"OOM", "MISCONF", "NOREPLICAS", "READONLY", "NOPERM", "MOVED", "TRYAGAIN", "CLUSTERDOWN", "LOADING"},
		OfOneMember: {"UNKNOWNRESULT", "MOVED", "TRYAGAIN", "CLUSTERDOWN", "LOADING"},
	} {
		for _, code := range codes {
			require.True(t, question.Has(code+" any words"), code)
		}
		for _, r := range table {
			text := cmp.Or(example(r.pattern.named), r.pattern.code)
			code, _, _ := strings.Cut(text, " ")
			require.Equal(t, slices.Contains(codes, code), question.Has(text), text)
		}
	}
}
