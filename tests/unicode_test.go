package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// tableUsers are the files below the state machines that may use the Unicode tables of Go, each with its reason.
var tableUsers = map[string]string{
	"internal/quoted/replay.go":           "names the version of its table",
	"internal/redis/acl/load.go":          "reads the file of a member",
	"internal/state/cold/fetch.go":        "describes the damage of one member",
	"internal/state/groupopt/groupopt.go": "shows values in INFO and in tools",
	"internal/redis/indexdef/ask.go":      "asks another server",
	"internal/redis/indexdef/indexdef.go": "describes the index of another server",
	"internal/redis/indexdef/info.go":     "reads the replies of another server",
	"internal/data/jsonpath/pattern.go":   "refuses the expressions that need a table",
	"internal/redis/rdb/dialect.go":       "reads the version of another server",
	"internal/redis/rdb/file.go":          "reads files, and the log has only payloads",
	"internal/redis/resume/workers.go":    "matches the patterns of subscribers, which no log has",
	"internal/state/upstream/stream.go":   "reads the stream before it is logged",
}

// caseUsers has the number of calls of ToLower, ToUpper and EqualFold in each other file. New releases of Unicode add pairs
// of letters, but none with an ASCII letter. So a call is safe if its text is ASCII, or is only compared with ASCII words.
var caseUsers = map[string]int{
	"internal/redis/acl/categories.go":        2,
	"internal/data/btreenode/btreenode.go":    1,
	"internal/data/datatype/datatype.go":      1,
	"internal/redis/deeppaths/deeppaths.go":   1,
	"internal/redis/indexdef/stream.go":       2,
	"internal/redis/indexdef/valkey.go":       1,
	"internal/data/jsonpath/compile.go":       1,
	"internal/redis/lua/format.go":            2,
	"internal/redis/lua/number.go":            3,
	"internal/redis/resp/limits.go":           2,
	"internal/redis/script/library.go":        5,
	"internal/state/upstream/state.go":        1,
	"internal/redis/valkeyjson/valkeyjson.go": 6,
	"kv/admission.go":                         1,
	"kv/internal/scripting/commands.go":       1,
	"kv/internal/command/load.go":             1,
	"kv/internal/command/permission.go":       2,
	"kv/internal/command/spec.go":             1,
	"kv/internal/command/syntax.go":           2,
	"kv/internal/effect/recorder.go":          1,
	"kv/internal/program/ledger.go":           1,
	"kv/internal/program/set.go":              2,
	"kv/internal/search/config.go":            1,
	"kv/internal/types/json/echo.go":          1,
	"kv/internal/types/stream/group.go":       1,
	"kv/internal/types/zset/geo.go":           1,
	"kv/internal/replication/publish.go":      1,
	"kv/internal/setup/syntax.go":             3,
	"kv/internal/request/table.go":            1,
	"kv/internal/request/transaction.go":      1,
	"shard/master/prepare.go":                 5,
}

// Each release of Go knows more characters, so members of different builds would differ. Package quoted has a %q
// without tables, and kv/internal/search/text its own classes and cases of characters.
func TestLoggedCodeUsesNoUnicodeTables(t *testing.T) {
	logged := loggedFiles(t)
	for name, f := range logged {
		if uses := tableUses(f); tableUsers[name] == "" && len(uses) > 0 {
			t.Errorf("%s uses %s, which follows the Unicode tables of Go: use internal/quoted, or %%+q", name, strings.Join(uses, " and "))
		}
		if n := caseUses(f); tableUsers[name] == "" && n > caseUsers[name] {
			t.Errorf("%s has %d calls that follow the cases of Go's Unicode tables: convert only ASCII, or see caseUsers", name, n)
		}
	}
	all := goFiles(t)
	for name := range tableUsers {
		require.Contains(t, all[path.Dir(name)], name)
	}
	for name := range caseUsers {
		require.Contains(t, all[path.Dir(name)], name)
	}
}

// loggedFiles returns the files of the state machines, and of all that they import, by name.
func loggedFiles(t *testing.T) map[string]*ast.File {
	t.Helper()
	all, files := goFiles(t), map[string]*ast.File{}
	logged := []string{"kv", "shard/master"}
	for i := 0; i < len(logged); i++ {
		for name, f := range all[logged[i]] {
			files[name] = f
			for _, imported := range importPaths(t, f) {
				if dir, own := strings.CutPrefix(imported, module+"/"); own && !slices.Contains(logged, dir) {
					logged = append(logged, dir)
				}
			}
		}
	}
	require.Contains(t, logged, "kv/internal/search/query")
	return files
}

func TestUsesOfTablesAreSeen(t *testing.T) {
	for call, want := range map[string]int{
		`fmt.Errorf("near %.24q", s)`: 1, `fmt.Appendf(nil, "a" + "%[1]q", s)`: 1, `fmt.Sprintf(format, s)`: 1, `fmt.Sprintf("%#U", r)`: 1, `fmt.Sprintf("%#v", s)`: 1,
		`strconv.Quote(s)`: 1, `strconv.AppendQuoteRune(b, r)`: 1, `unicode.IsLetter(r)`: 1, `strings.ToTitle(s)`: 1, `regexp.MustCompile(s)`: 1,
		`fmt.Sprintf("%+q %s %%q", s, s)`: 0, `fmt.Sprintf(plain, s)`: 0, `quoted.Errorf("%q", s)`: 0, `strconv.QuoteToASCII(s)`: 0, `unicode.IsControl(r)`: 0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "x.go", `package x; const format, plain = "%q", "%s"; var _ = `+call, 0)
		require.NoError(t, err)
		require.Len(t, tableUses(f), want, call)
	}
}

func TestUsesOfCasesAreSeen(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "x.go", `package x; var _ = f(strings.ToLower(s), bytes.ToUpper, strings.EqualFold(s, s), text.Lower(s))`, 0)
	require.NoError(t, err)
	require.Equal(t, 3, caseUses(f))
}

var (
	caseName  = regexp.MustCompile(`^(strings|bytes)\.(ToLower|ToUpper|EqualFold)$`)
	tableVerb = regexp.MustCompile(`%[-# 0-9.*\[\]]*q|%#[Uv]`)
	tableName = regexp.MustCompile(`^(unicode\..*|regexp\..*|strconv\.((Append)?Quote(Rune)?(ToGraphic)?|IsPrint|IsGraphic)|(strings|bytes)\.(Title|ToTitle|To.*Special))$`)
	// fixedNames concern only Latin-1, or are constants.
	fixedNames = []string{"unicode.IsControl", "unicode.ReplacementChar", "unicode.MaxRune", "unicode.MaxASCII"}
)

// tableUses lists the names and verbs in a file whose results may change with the tables.
func tableUses(f *ast.File) (uses []string) {
	constants := map[string]ast.Expr{}
	for n := range ast.Preorder(f) {
		if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == len(spec.Names) {
			for i, name := range spec.Names {
				constants[name.Name] = spec.Values[i]
			}
		}
	}
	for n := range ast.Preorder(f) {
		if name := qualifiedName(n); tableName.MatchString(name) && !slices.Contains(fixedNames, name) {
			uses = append(uses, name)
		}
		call, ok := n.(*ast.CallExpr)
		if !ok || !strings.HasPrefix(qualifiedName(call.Fun), "fmt.") {
			continue
		}
		for _, arg := range call.Args {
			if name, ok := arg.(*ast.Ident); ok && constants[name.Name] != nil {
				arg = constants[name.Name]
			}
			ast.Inspect(arg, func(part ast.Node) bool {
				if text, ok := part.(*ast.BasicLit); ok {
					uses = append(uses, tableVerb.FindAllString(strings.ReplaceAll(text.Value, "%%", ""), -1)...)
				}
				_, joins := part.(*ast.BinaryExpr)
				return joins
			})
		}
	}
	return uses
}

// caseUses counts the uses of functions that convert or ignore the case of letters.
func caseUses(f *ast.File) (uses int) {
	for n := range ast.Preorder(f) {
		if caseName.MatchString(qualifiedName(n)) {
			uses++
		}
	}
	return uses
}

// qualifiedName returns a name such as strings.Cut, or nothing for another node.
func qualifiedName(n ast.Node) string {
	if s, ok := n.(*ast.SelectorExpr); ok {
		if from, ok := s.X.(*ast.Ident); ok {
			return from.Name + "." + s.Sel.Name
		}
	}
	return ""
}
