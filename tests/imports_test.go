// Package tests holds what concerns the house as a whole.
package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "diskv"

// floors are the folders of internal, from the lowest. Who may import a floor may import the lower ones too.
var floors = []string{"internal/data", "internal/redis", "internal/state", "internal/sys"}

// ground is below all floors. Every package may import it.
var ground = []string{
	"internal/bytesize", "internal/coroutine", "internal/ordered", "internal/quoted",
	"internal/record", "internal/release", "internal/wire",
}

// arrows says which packages and floors of this module each may import. A directory
// without a line may import only the ground, and everything below a directory has that
// one's line unless it has its own. Programs and tests may import anything.
var arrows = map[string][]string{
	"wal":      {"internal/sys"},
	"snapshot": {"internal/sys"},
	"paxos":    {"paxos/internal"},
	"replica":  {"replica/internal", "paxos", "internal/state"},
	"shard":    {},
	"kv":       {"kv/internal", "kv/internal/types/stream", "shard", "kv/internal/paged", "internal/state"},
	// No package below kv imports kv, so no command can name the store.
	"kv/internal/generic": {
		"kv/internal/types", "kv/internal/value", "kv/internal/draft", "kv/internal/command", "kv/internal/keyspace", "kv/internal/work",
		"shard", "internal/redis",
	},
	"kv/internal/types": {
		"kv/internal/blocks", "kv/internal/types", "kv/internal/value", "kv/internal/dated", "kv/internal/draft", "kv/internal/command", "kv/internal/effect",
		"kv/internal/keyspace", "kv/internal/work", "shard", "kv/internal/bitmap", "kv/internal/geo", "internal/redis",
	},
	"kv/internal/search": {
		"kv/internal/search", "kv/internal/command", "kv/internal/dated", "kv/internal/draft", "kv/internal/image", "kv/internal/keyspace",
		"kv/internal/work", "shard", "kv/internal/geo", "internal/state",
	},
	"kv/internal/shortage": {
		"kv/internal/command", "kv/internal/image", "kv/internal/keyspace", "kv/internal/program", "kv/internal/request", "kv/internal/work",
		"shard", "internal/state",
	},
	"kv/internal/replication": {
		"kv/internal/command", "kv/internal/effect", "kv/internal/exec", "kv/internal/image", "kv/internal/keyspace", "kv/internal/program", "kv/internal/request",
		"kv/internal/search", "kv/internal/types", "kv/internal/work", "shard", "internal/state",
	},
	"kv/internal/scripting": {
		"kv/internal/audit", "kv/internal/command", "kv/internal/cursor", "kv/internal/exec", "kv/internal/image", "kv/internal/keyspace",
		"kv/internal/program", "kv/internal/replication", "kv/internal/request", "kv/internal/setup", "kv/internal/sharding",
		"kv/internal/shortage", "kv/internal/work", "shard", "internal/state",
	},
	"kv/internal/audit": {
		"kv/internal/command", "kv/internal/deletions", "kv/internal/exec", "kv/internal/inspect", "kv/internal/keyspace", "kv/internal/program",
		"kv/internal/request", "kv/internal/search", "kv/internal/sharding", "kv/internal/work", "shard", "internal/state",
	},
	"kv/internal/export": {"kv/internal/blocks", "kv/internal/command", "kv/internal/keyspace", "kv/internal/program", "kv/internal/replication", "kv/internal/types", "internal/redis"},
	"kv/internal/exec": {
		"kv/internal/command", "kv/internal/eviction", "kv/internal/keyspace", "kv/internal/program", "kv/internal/request",
		"kv/internal/session", "kv/internal/shortage", "kv/internal/work", "internal/state",
	},
	"kv/internal/inspect": {
		"kv/internal/blocks", "kv/internal/command", "kv/internal/dated", "kv/internal/draft", "kv/internal/image", "kv/internal/keyspace", "kv/internal/program",
		"kv/internal/search", "kv/internal/session", "kv/internal/spill", "kv/internal/types", "kv/internal/value", "shard", "internal/state",
	},
	"kv/internal/value":  {"kv/internal/draft", "kv/internal/command", "kv/internal/effect", "kv/internal/keyspace", "kv/internal/work", "internal/redis"},
	"kv/internal/effect": {"kv/internal/command", "kv/internal/keyspace", "kv/internal/work", "shard", "internal/redis"},
	"kv/internal/blocks": {"internal/state"},
	"kv/internal/dated":  {"internal/data"},
	"kv/internal/eviction": {
		"kv/internal/command", "kv/internal/generic", "kv/internal/keyspace", "kv/internal/request", "kv/internal/search", "kv/internal/work", "shard",
	},
	"kv/internal/draft":     {"kv/internal/blocks", "kv/internal/command", "kv/internal/dated", "kv/internal/keyspace", "kv/internal/work", "internal/redis"},
	"kv/internal/command":   {"kv/internal/blocks", "kv/internal/keyspace", "kv/internal/work", "shard", "kv/internal/paged", "internal/redis"},
	"kv/internal/spill":     {"shard", "tests/support/coldtest", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work", "internal/state"},
	"kv/internal/keyspace":  {"kv/internal/blocks", "kv/internal/dated", "kv/internal/work", "shard", "kv/internal/paged", "internal/state"},
	"kv/internal/cursor":    {"kv/internal/command", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work", "shard"},
	"kv/internal/session":   {"kv/internal/image", "kv/internal/keyspace", "shard", "internal/redis"},
	"kv/internal/program":   {"kv/internal/command", "kv/internal/image", "kv/internal/work", "shard", "internal/redis"},
	"kv/internal/sharding":  {"kv/internal/command", "kv/internal/image", "kv/internal/keyspace", "kv/internal/session", "kv/internal/work", "shard", "internal/redis"},
	"kv/internal/image":     {"kv/internal/blocks", "kv/internal/command", "kv/internal/keyspace", "shard", "kv/internal/paged", "internal/state"},
	"kv/internal/request":   {"kv/internal/command", "kv/internal/keyspace", "kv/internal/session", "shard", "internal/state"},
	"kv/internal/probe":     {"kv/internal/command", "kv/internal/work"},
	"kv/internal/deletions": {"internal/state"},
	"kv/internal/setup":     {"kv/internal/command", "kv/internal/image", "kv/internal/work", "shard", "internal/state"},
	"kv/internal/work":      {"kv/internal/paged", "internal/redis"},
	"kv/internal/geo":       {"internal/redis"},
	"shard/master":          {"shard", "internal/state"},
	"shard/mark":            {"kv", "shard", "shard/master", "internal/redis"},
	"shard/migrate":         {"kv", "shard", "shard/master", "internal/redis"},
	"client":                {"shard", "internal/sys"},
	"server": {
		"server/config", "server/internal/follow", "server/internal/graphs", "server/internal/idle", "server/internal/inherit",
		"server/join", "server/lobby", "server/monitor", "server/node", "server/redis", "server/route", "server/transport",
		"datadir", "replica", "paxos", "internal/sys",
	},
	"server/redis": {
		"server/internal", "server/config", "server/lobby", "server/monitor", "server/node", "server/route", "server/transport", "replica",
		"paxos", "kv", "internal/sys",
	},
	// The parts of a connection. conn knows no command, a session executes none, and the pipeline and the handlers see each other through interfaces.
	"server/internal/conn": {
		"server/internal/clientlist", "server/internal/epoll", "server/internal/mempool", "server/internal/settings", "server/internal/stats",
		"server/config", "server/lobby", "server/node", "server/transport", "internal/sys",
	},
	"server/internal/command": {"server/internal/admin", "server/internal/cluster", "kv", "server/monitor", "server/route", "shard/master", "internal/state"},
	"server/internal/session": {
		"server/internal/admin", "server/internal/auth", "server/internal/clientlist", "server/internal/command", "server/internal/conn",
		"server/internal/limits", "server/internal/mempool", "server/internal/pubsub", "server/internal/replicas", "server/internal/settings", "kv", "paxos",
		"server/config", "server/monitor", "server/node", "server/route", "shard", "internal/state",
	},
	"server/internal/pipeline": {
		"server/internal/oncall", "server/internal/allkeys", "server/internal/barrier", "server/internal/command", "server/internal/conn", "server/internal/cursors",
		"server/internal/duty", "server/internal/limits", "server/internal/mempool", "server/internal/pipeline/internal", "server/internal/pubsub",
		"server/internal/readers", "server/internal/reserve", "server/internal/session", "server/internal/settings", "server/internal/stats",
		"server/internal/tracer", "kv", "paxos", "replica", "server/config", "server/dispatch", "server/loop", "server/monitor",
		"server/internal/movewait", "server/node", "server/route", "shard/master", "internal/state",
	},
	"server/internal/handlers": {
		"server/internal/oncall", "server/internal/admin", "server/internal/auth", "server/internal/barrier", "server/internal/clientlist", "server/internal/cluster",
		"server/internal/command", "server/internal/conn", "server/internal/cursors", "server/internal/keytransfer", "server/internal/pubsub",
		"server/internal/replicas", "server/internal/session", "server/internal/stats", "server/internal/tracer", "kv", "paxos",
		"replica", "server/config", "server/monitor", "server/node", "server/route", "shard", "shard/mark", "shard/migrate",
		"internal/sys",
	},
	// The other parts of server/redis know neither its clients nor its Server.
	"server/internal/admin": {
		"server/internal", "server/config", "server/join", "server/monitor", "server/node", "server/route", "replica", "paxos",
		"kv", "shard", "internal/sys",
	},
	"server/internal/cluster": {
		"server/internal/pubsub", "server/config", "server/node", "server/route", "server/transport", "replica", "paxos", "kv",
		"shard", "internal/state",
	},
	"server/internal/auth": {
		"server/internal/barrier", "server/config", "server/node", "server/route", "replica", "paxos", "kv", "shard/migrate",
		"internal/sys",
	},
	"server/internal/barrier":     {"server/node", "replica", "kv"},
	"server/internal/keytransfer": {"kv", "internal/sys"},
	"server/internal/limits":      {"server/config", "kv", "internal/redis"},
	"server/internal/oncall":      {"kv", "internal/state"},
	"server/internal/tracer":      {"internal/redis"},
	"server/internal/movewait":    {"internal/redis"},
	"server/internal/clientlist":  {"internal/redis"},
	"server/internal/duty":        {"server/internal/stats", "server/monitor", "server/node", "replica", "kv"},
	"server/internal/allkeys":     {"server/internal/movewait", "server/route", "kv", "shard", "internal/redis"},
	"server/internal/follow":      {"server/config", "server/node", "replica", "paxos", "kv", "shard", "internal/sys"},
	"server/internal/graphs":      {"server/node", "replica", "kv"},
	"server/internal/guard":       {"datadir", "internal/sys"},
	"server/internal/defrag":      {"server/node", "replica", "kv", "internal/sys"},
	"server/internal/idle":        {"server/node", "replica", "server/internal/defrag", "server/internal/hugepages", "internal/sys"},
	"server/internal/inherit":     {"server/node", "server/route", "datadir/archive", "replica", "paxos", "internal/sys"},
	"server/internal/pubsub":      {"server/internal/mempool", "server/node", "replica", "paxos", "kv", "shard", "internal/sys"},
	"server/internal/replicas":    {"server/internal/mempool", "server/internal/reserve", "server/internal/settings", "server/node", "server/route", "replica", "paxos", "kv", "internal/sys"},
	"server/internal/mempool":     {},
	"server/internal/reserve":     {"server/internal/mempool", "internal/sys"},
	"server/internal/cursors":     {"server/internal/readers", "paxos", "internal/state"},
	"server/internal/readers":     {"server/internal/reserve"},
	"server/internal/settings":    {"internal/state"},
	"server/internal":             {},
	"server/monitor": {
		"server/internal/oncall", "server/internal/guard", "server/internal/replicas", "server/node", "server/route", "replica", "paxos", "kv", "internal/health",
		"internal/sys",
	},
	"server/route": {
		"server/config", "server/node", "server/transport", "replica", "paxos", "kv", "shard", "shard/master", "shard/migrate",
		"server/internal/movewait", "internal/sys",
	},
	"server/node": {
		"server/loop", "shard/migrate", "server/internal/guard", "server/config", "server/transport", "server/internal/reserve",
		"datadir", "replica", "paxos", "kv", "shard", "shard/master", "wal", "internal/sys",
	},
	"server/join":                {"datadir/archive", "server/config", "server/transport", "datadir", "paxos", "internal/sys"},
	"server/config":              {"server/transport", "kv", "replica", "paxos", "internal/sys"},
	"datadir":                    {"replica", "paxos", "kv", "shard", "shard/master", "wal", "snapshot", "datadir/internal", "internal/sys"},
	"datadir/archive":            {"kv", "datadir", "replica", "paxos", "shard", "shard/mark", "snapshot", "internal/sys"},
	"datadir/internal/valuefile": {"snapshot", "internal/sys"},
	"datadir/internal/transfer":  {"datadir/internal/valuefile", "snapshot", "internal/sys"},
	// Tools read directories with the code of those who write them, and run nothing.
	"datadir/inspect":         {"datadir", "replica", "paxos", "kv", "shard", "shard/master", "wal", "snapshot", "datadir/internal", "internal/sys"},
	"server/loop":             {"server/dispatch", "kv", "replica", "paxos", "shard/master", "shard/migrate", "internal/state"},
	"server/dispatch":         {"kv", "replica", "internal/state"},
	"kv/internal/paged":       {"internal/data"},
	"cmd/internal/cli":        {"internal/sys"},
	"datadir/internal/legacy": {"replica", "paxos", "shard", "shard/master", "wal", "snapshot", "internal/sys"},
	// What carries bytes between peers knows nothing of what they mean.
	"server/lobby":     {},
	"server/transport": {"internal/sys"},

	"internal/data":   {"internal/data"},
	"internal/redis":  {"internal/redis", "shard"},
	"internal/state":  {"internal/state"},
	"internal/sys":    {"internal/sys"},
	"internal/health": {"internal/sys"},
}

func TestArrows(t *testing.T) {
	for dir, files := range goFiles(t) {
		top, _, _ := strings.Cut(dir, "/")
		if top == "cmd" || top == "tests" {
			continue
		}
		allowed := slices.Concat(rule(dir), ground)
		for name, f := range files {
			for _, imp := range importPaths(t, f) {
				inner, ok := strings.CutPrefix(imp, module+"/")
				if ok && inner != dir && !permits(allowed, inner) {
					t.Errorf("%s imports %s; %s may import only %v of this module (ARCHITECTURE.md)", name, imp, dir, allowed)
				}
			}
		}
	}
}

// permits reports whether a line of arrows allows the import of a directory.
func permits(allowed []string, dir string) bool {
	for i, floor := range floors {
		if within(dir, floor) {
			return slices.ContainsFunc(floors[i:], func(higher string) bool { return slices.Contains(allowed, higher) })
		}
	}
	return slices.Contains(allowed, dir) || slices.Contains(allowed, path.Dir(dir))
}

func within(dir, folder string) bool { return dir == folder || strings.HasPrefix(dir, folder+"/") }

// Everybody may import the top folder internal, so it must import nobody. Package shard has the hash of keys.
func TestInternalIsGround(t *testing.T) {
	for dir, allowed := range arrows {
		require.DirExists(t, "../"+dir)
		for _, imported := range allowed {
			if strings.HasPrefix(dir, "internal/") && !strings.HasPrefix(imported, "internal/") && imported != "shard" {
				t.Errorf("%s may import %s: move it below its user, or declare what it needs as an interface", dir, imported)
			}
		}
	}
}

// rule returns the line of arrows for a directory.
func rule(dir string) []string {
	for ; dir != "."; dir = path.Dir(dir) {
		if a, ok := arrows[dir]; ok {
			return a
		}
	}
	return nil
}

func importPaths(t *testing.T, f *ast.File) []string {
	t.Helper()
	var out []string
	for _, imp := range f.Imports {
		p, err := strconv.Unquote(imp.Path.Value)
		require.NoError(t, err)
		out = append(out, p)
	}
	return out
}

// goFiles returns the module's Go files, but for tests, by directory and path. All tests share them.
func goFiles(t *testing.T) map[string]map[string]*ast.File {
	t.Helper()
	files, err := parseModule()
	require.NoError(t, err)
	return files
}

// positions has the lines of all parsed files.
var positions = token.NewFileSet()

var parseModule = sync.OnceValues(func() (map[string]map[string]*ast.File, error) {
	root := ".."
	out := map[string]map[string]*ast.File{}
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name := d.Name(); p != root && (strings.HasPrefix(name, ".") || name == "testdata" || p == "../bin") {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(positions, p, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, p)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		dir := path.Dir(rel)
		if out[dir] == nil {
			out[dir] = map[string]*ast.File{}
		}
		out[dir][rel] = f
		return nil
	})
	return out, err
})
