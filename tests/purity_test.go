package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// deciders are the folders that decide. They take the time, the disk's answers and chance as inputs, so that the
// same inputs always give the same outputs. All that they import must be as pure.
var deciders = []string{"paxos", "replica", "kv", "shard", "server/dispatch", "server/loop", "internal/data", "internal/redis", "internal/state", "internal/health"}

// excused has the impurities on which no result depends, by package.
var excused = map[string][]string{
	"internal/coroutine":       {"imports runtime/debug"},                                                // the stack of a panic
	"internal/data/btreenode":  {"imports unsafe"},                                                       // the nodes of google/btree
	"internal/data/piece":      {"imports sync", "imports sync/atomic", "imports unsafe"},                // scratch buffers; a hook for large ones; strings without a copy
	"internal/data/vector":     {"imports golang.org/x/sys/cpu", "imports unsafe"},                       // all kernels give the same bits
	"internal/redis/push":      {"imports sync", "imports sync/atomic", "uses a channel", "uses select"}, // a queue to a connection, which no decider reads
	"internal/redis/tracking":  {"imports sync/atomic"},                                                  // counters for INFO
	"internal/state/diskspace": {"imports syscall"},                                                      // the names of errors
	"internal/sys/input":       {"imports os", "imports os/user"},                                        // health only quotes with it
	"kv/internal/probe":        {"imports sync"},                                                         // scratch memory
}

// impure are packages, with all below them, that no package that decides may
// import: the clock is covered apart, since durations are welcome.
var impure = []string{
	"crypto/rand", "io/ioutil", "log", "math/rand", "net", "os", "runtime", "sync", "syscall", "unsafe",
	"context", "testing", "golang.org/x/sys",
}

// clock are the functions of package time that read the clock or wait for it.
var clock = []string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "NewTimer", "NewTicker", "Tick"}

func TestDecidersArePure(t *testing.T) {
	all := goFiles(t)
	var reached []string
	for dir := range all {
		if slices.ContainsFunc(deciders, func(folder string) bool { return within(dir, folder) }) {
			reached = append(reached, dir)
		}
	}
	for i := 0; i < len(reached); i++ {
		dir := reached[i]
		for name, f := range all[dir] {
			for _, problem := range impurities(t, f) {
				if !slices.Contains(excused[dir], problem) {
					t.Errorf("%s: %s; what decides must be a function of its inputs", name, problem)
				}
			}
			for _, imp := range importPaths(t, f) {
				inner, ok := strings.CutPrefix(imp, module+"/")
				if ok && !slices.Contains(reached, inner) && !within(inner, "tests") { // only the tag allcold imports a test's disk
					reached = append(reached, inner)
				}
			}
		}
	}
	require.Contains(t, reached, "internal/wire")
}

// TestImpuritiesAreSeen shows that the rules above would find something.
func TestImpuritiesAreSeen(t *testing.T) {
	for _, tt := range []struct{ source, want string }{
		{`import "os"`, "os"},
		{`import "net/http"`, "net/http"},
		{`import "sync/atomic"`, "sync/atomic"},
		{`import "math/rand"`, "math/rand"},
		{`import . "time"`, "dot import"},
		{`import "time"; var x = time.Now`, "time.Now"},
		{`import clock "time"; func f() { clock.Sleep(1) }`, "time.Sleep"},
		{`import "math/rand/v2"; var x = rand.IntN(3)`, "rand.IntN"},
		{`func f() { go f() }`, "goroutine"},
		{`var c chan int`, "channel"},
		{`func f(c interface{}) { select {} }`, "select"},
		{`import "time"; var x time.Duration = time.Second`, ""},
		{`import "math/rand/v2"; var x = rand.New(rand.NewPCG(1, 2))`, ""},
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "x.go", "package x; "+tt.source, 0)
		require.NoError(t, err, tt.source)
		found := strings.Join(impurities(t, f), "; ")
		if tt.want == "" {
			require.Empty(t, found, tt.source)
		} else {
			require.Contains(t, found, tt.want, tt.source)
		}
	}
}

// impurities lists what in f does not belong into a package that decides.
func impurities(t *testing.T, f *ast.File) []string {
	t.Helper()
	var found []string
	names := map[string]string{} // of the imports that are watched
	for _, imp := range f.Imports {
		p, err := strconv.Unquote(imp.Path.Value)
		require.NoError(t, err)
		for _, bad := range impure {
			if p == bad || strings.HasPrefix(p, bad+"/") && p != "math/rand/v2" {
				found = append(found, "imports "+p)
			}
		}
		name := path.Base(strings.TrimSuffix(p, "/v2"))
		if imp.Name != nil {
			name = imp.Name.Name
		}
		if name == "." {
			found = append(found, "dot import of "+p)
		}
		if p == "time" || p == "math/rand/v2" {
			names[name] = path.Base(strings.TrimSuffix(p, "/v2"))
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			found = append(found, "starts a goroutine")
		case *ast.ChanType:
			found = append(found, "uses a channel")
		case *ast.SelectStmt:
			found = append(found, "uses select")
		case *ast.SelectorExpr:
			id, ok := n.X.(*ast.Ident)
			if !ok {
				break
			}
			switch from := names[id.Name]; {
			case from == "time" && slices.Contains(clock, n.Sel.Name),
				from == "rand" && !ownRand(n.Sel.Name):
				found = append(found, "uses "+from+"."+n.Sel.Name)
			}
		}
		return true
	})
	return found
}

// ownRand reports whether a name of math/rand/v2 is a type or makes a generator
// of its own, and so does not draw from the one of the process.
func ownRand(name string) bool {
	return strings.HasPrefix(name, "New") || slices.Contains([]string{"Rand", "Source", "PCG", "ChaCha8", "Zipf"}, name)
}
