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

// pure are the packages that decide. They take the time, the disk's answers and
// chance as inputs, so that the same inputs always give the same outputs.
var pure = []string{"internal/idlewrite", "internal/anysort", "internal/cold", "internal/paging", "paxos", "replica", "kv", "shard", "internal/acl", "internal/audience", "internal/backlog", "internal/datatype", "internal/geo", "internal/lua", "internal/ordered", "internal/hll", "internal/indexdef", "internal/jsondoc", "internal/jsonpath", "internal/valkeyjson", "internal/deeppaths", "internal/quoted", "internal/rdb", "internal/ingest", "internal/script", "internal/seq", "internal/stream", "internal/paged", "internal/bitmap", "internal/clienttag", "internal/origin", "internal/upstream", "internal/switchover", "server/dispatch", "server/loop", "internal/groupopt", "internal/sizing", "internal/health", "internal/relay", "internal/proxy", "internal/settingdef"}

// standIns replace parts of the standard library that compile slowly. Every package may import them.
var standIns = []string{"internal/anysort", "internal/atomicptr"}

// arrows says which packages of this module each may import. A directory
// without a line may import none, and everything below a directory has that
// one's line unless it has its own. Programs and tests may import anything.
var arrows = map[string][]string{
	"wal":      {"internal/iolock", "internal/release", "internal/vfs", "internal/wire"},
	"snapshot": {"internal/release", "internal/throttle", "internal/vfs", "internal/wire"},
	"paxos":    {"paxos/internal", "internal/release", "internal/wire"},
	"replica":  {"internal/diskspace", "internal/resp", "internal/cold", "replica/internal", "paxos", "internal/sizing", "internal/groupopt", "internal/coroutine", "internal/clienttag", "internal/origin", "internal/release", "internal/wire"},
	"shard":    {"internal/wire"},
	"kv": {
		"internal/idlewrite", "internal/settingdef", "internal/relay", "internal/cold", "internal/hll", "internal/sizing", "internal/paging", "internal/ordered", "internal/valkeyjson", "internal/undomark", "internal/deeppaths", "internal/quoted", "kv/internal", "kv/internal/types/stream", "internal/indexdef", "shard", "internal/datatype", "internal/groupopt", "internal/acl", "internal/audience", "internal/backlog", "internal/clienttag", "internal/origin", "internal/upstream", "internal/switchover", "internal/piece", "internal/rdb", "internal/script", "internal/seq", "internal/stream", "internal/paged",
		"internal/release", "internal/record", "internal/wire", "internal/resp",
	},
	// No package below kv imports kv, so no command can name the store.
	"kv/internal/generic": {
		"kv/internal/types", "kv/internal/value", "kv/internal/draft", "kv/internal/command", "kv/internal/keyspace", "kv/internal/work",
		"shard", "internal/datatype", "internal/rdb", "internal/release", "internal/resp", "internal/seq", "internal/stream",
	},
	"kv/internal/types": {
		"kv/internal/types", "kv/internal/value", "kv/internal/dated", "kv/internal/draft", "kv/internal/command", "kv/internal/effect", "kv/internal/keyspace", "kv/internal/work",
		"shard", "internal/bitmap", "internal/datatype", "internal/geo", "internal/hll", "internal/jsondoc", "internal/jsonpath", "internal/valkeyjson", "internal/deeppaths", "internal/quoted", "internal/lua/portable", "internal/rdb", "internal/release", "internal/resp", "internal/seq", "internal/stream",
	},
	"kv/internal/search": {
		"kv/internal/search", "internal/coroutine", "internal/paging", "internal/indexdef", "kv/internal/command", "kv/internal/dated", "kv/internal/draft", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work", "shard",
		"internal/acl", "internal/geo", "internal/jsondoc", "internal/jsonpath", "internal/lua/portable", "internal/piece", "internal/quoted", "internal/release", "internal/resp", "internal/seq", "internal/vector", "internal/wire",
	},
	"kv/internal/value": {
		"kv/internal/draft", "kv/internal/command", "kv/internal/effect", "kv/internal/keyspace", "kv/internal/work",
		"internal/datatype", "internal/rdb", "internal/release", "internal/resp", "internal/seq",
	},
	"kv/internal/effect":   {"internal/indexdef", "kv/internal/command", "kv/internal/keyspace", "kv/internal/work", "shard", "internal/backlog", "internal/rdb", "internal/release", "internal/resp"},
	"internal/datatype":    {"internal/release"},
	"kv/internal/dated":    {"internal/seq"},
	"kv/internal/victims":  {"kv/internal/command", "kv/internal/keyspace", "shard"},
	"kv/internal/draft":    {"kv/internal/command", "kv/internal/dated", "kv/internal/keyspace", "kv/internal/work", "internal/release", "internal/resp", "internal/seq"},
	"kv/internal/command":  {"internal/deeppaths", "internal/rdb", "internal/datatype", "kv/internal/keyspace", "kv/internal/work", "shard", "internal/acl", "internal/hll", "internal/paged", "internal/release", "internal/resp", "internal/seq", "internal/stream"},
	"kv/internal/spill":    {"shard", "tests/coldtest", "internal/cold", "internal/record", "internal/wire", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work"},
	"kv/internal/keyspace": {"internal/quoted", "internal/cold", "internal/ordered", "internal/btreenode", "internal/datatype", "kv/internal/dated", "kv/internal/work", "shard", "internal/paged", "internal/piece", "internal/record", "internal/release", "internal/seq", "internal/wire"},
	"kv/internal/cursor":   {"internal/ordered", "kv/internal/command", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work", "shard", "internal/release", "internal/wire"},
	"kv/internal/session":  {"internal/ordered", "kv/internal/image", "kv/internal/keyspace", "shard", "internal/acl", "internal/release", "internal/wire"},
	"kv/internal/program": {
		"internal/ordered", "kv/internal/command", "kv/internal/image", "kv/internal/work", "shard",
		"internal/record", "internal/release", "internal/resp", "internal/script", "internal/wire",
	},
	"kv/internal/sharding": {
		"kv/internal/command", "kv/internal/image", "kv/internal/keyspace", "kv/internal/session", "kv/internal/work", "shard",
		"internal/release", "internal/wire",
	},
	"kv/internal/image": {
		"internal/cold", "kv/internal/command", "kv/internal/keyspace", "kv/internal/setup", "shard",
		"internal/groupopt", "internal/paged", "internal/record", "internal/release", "internal/seq", "internal/switchover", "internal/wire",
	},
	"kv/internal/deletions": {"internal/clienttag"},
	"kv/internal/lowdisk":   {},
	"kv/internal/setup":     {"shard", "internal/record", "internal/wire"},
	"kv/internal/work":      {"internal/paged", "internal/piece", "internal/release"},

	"internal/cold":     {"internal/record", "internal/release", "internal/wire"},
	"internal/audience": {"internal/wire"},
	"internal/tracking": {"shard", "internal/push", "internal/resp"},

	"internal/geo":  {"internal/lua/portable"},
	"shard/master":  {"shard", "internal/groupopt", "internal/record", "internal/release", "internal/wire", "internal/resp"},
	"shard/mark":    {"kv", "shard", "shard/master", "internal/resp"},
	"shard/migrate": {"kv", "shard", "shard/master", "internal/release", "internal/verdict", "internal/resp"},
	"client":        {"shard", "internal/certs", "internal/names", "internal/names", "internal/resp", "internal/verdict"},
	"server":        {"internal/sockets", "server/config", "server/internal/follow", "server/internal/graphs", "server/internal/idle", "server/internal/inherit", "server/join", "server/lobby", "server/monitor", "server/node", "server/redis", "server/route", "server/transport", "datadir", "replica", "paxos", "internal/release"},
	"server/redis": {
		"server/internal", "server/config", "server/monitor", "server/node", "server/route", "server/transport",
		"replica", "paxos", "kv", "internal/acl", "internal/host", "internal/release", "internal/resp", "internal/sizing", "internal/tracking",
	},
	// The parts of a connection. conn knows no command, a session executes none, and the pipeline and the handlers see each other through interfaces.
	"server/internal/conn": {
		"server/internal/clientlist", "server/internal/epoll", "server/internal/limits", "server/internal/settings", "server/internal/stats",
		"internal/vfs", "internal/host", "internal/iolock", "internal/push", "internal/relay", "internal/release", "internal/resp", "internal/sizing", "internal/sockets", "replica", "server/config", "server/lobby", "server/node", "server/transport",
	},
	"server/internal/command": {
		"internal/idlewrite", "server/internal/admin", "server/internal/cluster",
		"internal/acl", "internal/resp", "kv", "server/monitor", "server/route", "shard/master",
	},
	"server/internal/session": {
		"server/internal/admin", "server/internal/auth", "server/internal/clientlist", "server/internal/command", "server/internal/conn", "server/internal/limits", "server/internal/pubsub", "server/internal/replicas", "server/internal/settings",
		"internal/acl", "internal/clienttag", "internal/push", "internal/release", "internal/tracking", "internal/verdict", "kv", "paxos", "server/config", "server/monitor", "server/node", "server/route", "shard",
	},
	"server/internal/pipeline": {
		"internal/idlewrite", "internal/relay", "internal/cold", "internal/indexdef", "server/internal/allkeys", "server/internal/barrier", "server/internal/command", "server/internal/conn", "server/internal/cursors", "server/internal/duty", "server/internal/limits", "server/internal/pipeline/internal/forecast", "server/internal/pubsub", "server/internal/readers", "server/internal/reserve", "server/internal/session", "server/internal/settings", "server/internal/stats", "server/internal/tracer",
		"internal/push", "internal/acl", "internal/audience", "internal/release", "internal/resp", "internal/tracking", "internal/verdict", "kv", "paxos", "replica", "server/config", "server/dispatch", "server/loop", "server/monitor", "server/node", "server/route", "shard/master",
	},
	"server/internal/handlers": {
		"internal/relay", "server/internal/admin", "server/internal/auth", "server/internal/barrier", "server/internal/clientlist", "server/internal/cluster", "server/internal/command", "server/internal/conn", "server/internal/cursors", "server/internal/keytransfer", "server/internal/pubsub", "server/internal/replicas", "server/internal/session", "server/internal/stats", "server/internal/tracer",
		"internal/acl", "internal/backlog", "internal/hll", "internal/host", "internal/push", "internal/release", "internal/resp", "internal/sizing", "internal/tracking", "kv", "paxos", "replica", "server/config", "server/monitor", "server/node", "server/route", "shard", "shard/mark", "shard/migrate",
	},
	// The other parts of server/redis know neither its clients nor its Server.
	"server/internal/admin": {
		"internal/settingdef", "internal/diskspace", "internal/envelope", "internal/iolock", "internal/sockets", "server/internal", "server/config", "server/join", "server/monitor", "server/node", "server/route",
		"replica", "paxos", "kv", "internal/groupopt", "internal/acl", "internal/backlog", "internal/datatype", "internal/conf", "internal/input", "internal/vfs", "internal/host", "internal/release", "internal/upstream", "internal/resp",
		"internal/collector", "internal/verdict", "internal/switchover", "internal/tracking", "shard",
	},
	"server/internal/cluster":     {"server/internal/pubsub", "server/config", "server/node", "server/route", "server/transport", "replica", "paxos", "kv", "shard", "internal/groupopt", "internal/resp"},
	"server/internal/auth":        {"internal/input", "server/internal/barrier", "server/config", "server/node", "server/route", "replica", "paxos", "kv", "shard/migrate", "internal/acl", "internal/resp"},
	"server/internal/barrier":     {"server/node", "replica", "kv"},
	"server/internal/keytransfer": {"internal/sockets", "kv", "internal/certs", "internal/resp"},
	"server/internal/limits":      {"server/config", "kv", "internal/release", "internal/resp"},
	"server/internal/tracer":      {"internal/push"},
	"server/internal/clientlist":  {"internal/resp"},
	"server/internal/duty":        {"server/internal/stats", "server/monitor", "server/node", "replica", "kv", "internal/release"},
	"server/internal/allkeys":     {"kv", "shard", "internal/resp"},
	"server/internal/follow":      {"internal/deeppaths", "internal/sizing", "internal/valkeyjson", "internal/sockets", "internal/indexdef", "internal/respconn", "server/config", "server/node", "replica", "paxos", "kv", "shard", "internal/certs", "internal/ingest", "internal/rdb", "internal/release", "internal/resp", "internal/switchover", "internal/upstream"},
	"server/internal/graphs":      {"server/node", "replica", "kv"},
	"server/internal/guard":       {"datadir", "internal/iolock"},
	"server/internal/defrag":      {"server/node", "replica", "kv", "internal/collector"},
	"server/internal/idle":        {"server/node", "replica", "internal/collector", "server/internal/defrag", "server/internal/hugepages"},
	"server/internal/inherit":     {"server/node", "server/route", "datadir/archive", "replica", "paxos", "internal/blob", "internal/groupopt", "internal/input", "internal/release", "internal/resp"},
	"server/internal/pubsub":      {"server/node", "replica", "paxos", "kv", "shard", "internal/audience", "internal/push", "internal/release", "internal/resp", "internal/wire"},
	"server/internal/replicas":    {"internal/sockets", "internal/switchover", "internal/indexdef", "server/internal/reserve", "server/internal/settings", "server/node", "server/route", "replica", "paxos", "kv", "internal/backlog", "internal/rdb", "internal/release", "internal/resp", "internal/upstream"},
	"internal/collector":          {"internal/sizing"},
	"server/internal/reserve":     {"internal/collector", "internal/sizing"},
	"server/internal/cursors":     {"server/internal/readers", "paxos", "internal/paging", "internal/resp"},
	"server/internal/readers":     {"server/internal/reserve"},
	"server/internal/settings":    {"internal/settingdef"},
	"server/internal":             {},
	"server/monitor":              {"internal/settingdef", "server/internal/guard", "internal/acl", "internal/iolock", "internal/health", "internal/resp", "server/internal/replicas", "internal/switchover", "server/node", "server/route", "replica", "paxos", "kv", "internal/groupopt", "internal/certs", "internal/host", "internal/release", "internal/upstream"},
	"server/route": {
		"internal/idlewrite", "internal/iolock", "server/config", "server/node", "server/transport",
		"replica", "paxos", "kv", "shard", "shard/master", "shard/migrate", "internal/groupopt", "internal/host", "internal/input", "internal/names", "internal/release", "internal/resp", "internal/verdict",
	},
	"server/node": {
		"internal/envelope", "internal/host", "server/loop", "shard/migrate", "server/internal/guard", "internal/sockets", "server/config", "server/transport", "server/internal/reserve", "internal/collector", "internal/sizing", "internal/cold",
		"datadir", "replica", "paxos", "kv", "shard", "shard/master", "wal", "internal/groupopt", "internal/blob", "internal/release", "internal/switchover", "internal/upstream",
	},
	"server/join":     {"internal/vfs", "internal/sockets", "internal/respconn", "datadir/archive", "internal/blob", "internal/input", "internal/release", "server/config", "server/transport", "datadir", "paxos", "internal/groupopt", "internal/certs", "internal/resp", "internal/verdict"},
	"server/config":   {"internal/settingdef", "internal/envelope", "internal/cgroup", "internal/collector", "server/transport", "kv", "replica", "paxos", "internal/groupopt", "internal/certs", "internal/conf", "internal/host", "internal/release", "internal/vfs"},
	"datadir":         {"internal/diskspace", "internal/iolock", "internal/quarantine", "replica", "paxos", "kv", "shard", "shard/master", "wal", "snapshot", "datadir/internal", "internal/cold", "internal/record", "internal/release", "internal/throttle", "internal/vfs"},
	"datadir/archive": {"kv", "internal/memneed", "internal/envelope", "datadir", "replica", "paxos", "shard", "shard/mark", "snapshot", "internal/groupopt", "internal/blob", "internal/release", "internal/wire"},

	"datadir/internal/valuefile": {"snapshot", "internal/cold", "internal/host", "internal/iolock", "internal/release", "internal/vfs"},
	"datadir/internal/transfer":  {"datadir/internal/valuefile", "snapshot", "internal/cold", "internal/release", "internal/vfs", "internal/wire"},

	// Tools read directories with the code of those who write them, and run nothing.
	"datadir/inspect":     {"internal/memneed", "internal/indexdef", "internal/datatype", "internal/ingest", "datadir", "replica", "paxos", "kv", "shard", "shard/master", "wal", "snapshot", "internal/groupopt", "internal/host", "datadir/internal", "internal/cold", "internal/origin", "internal/upstream", "internal/rdb", "internal/release", "internal/vfs", "internal/resp", "internal/stream"},
	"internal/quarantine": {"internal/vfs"},
	"internal/envelope":   {"internal/input", "internal/release", "internal/wire"},
	"internal/groupopt":   {"internal/quoted", "internal/record", "internal/resp", "internal/wire"},
	"internal/acl":        {"internal/datatype", "internal/resp", "internal/wire"},
	"internal/origin":     {"internal/clienttag", "internal/piece", "internal/wire"},
	"internal/upstream":   {"internal/resp", "internal/wire"},
	"internal/respconn":   {"internal/sockets", "internal/resp"},
	"internal/health":     {"internal/groupopt", "internal/input", "internal/pod", "internal/release", "internal/sizing", "internal/switchover", "internal/upstream"},
	"internal/names":      {"internal/sockets"},
	"internal/resp":       {"internal/wire"},
	"server/loop":         {"server/dispatch", "kv", "replica", "paxos", "shard/master", "shard/migrate", "internal/groupopt", "internal/indexdef", "internal/release", "internal/resp", "internal/sizing"},
	"server/dispatch":     {"kv", "replica", "internal/cold", "internal/diskspace", "internal/release", "internal/resp"},
	"internal/switchover": {"internal/backlog", "internal/upstream", "internal/wire"},

	"internal/lua":            {"internal/lua"},
	"internal/piece":          {"internal/seq"},
	"internal/jsondoc":        {"internal/piece", "internal/seq"},
	"internal/valkeyjson":     {"internal/jsondoc", "internal/jsonpath"},
	"internal/jsonpath":       {"internal/jsondoc"},
	"internal/paged":          {"internal/seq"},
	"internal/cli":            {"internal/input", "internal/release", "internal/settingdef"},
	"internal/conf":           {"internal/input", "internal/resp"},
	"internal/certs":          {"internal/input"},
	"datadir/internal/legacy": {"internal/ordered", "replica", "paxos", "shard", "shard/master", "wal", "snapshot", "internal/record", "internal/release", "internal/resp", "internal/vfs", "internal/wire"},
	"internal/blob":           {"internal/sockets", "internal/blob", "internal/input", "internal/vfs"},
	"internal/rdb":            {"internal/seq", "internal/release", "internal/datatype", "internal/resp", "internal/stream"},
	"internal/ingest":         {"internal/jsondoc", "internal/indexdef", "internal/datatype", "internal/release", "internal/resp", "internal/rdb", "internal/stream"},
	"internal/indexdef":       {"internal/resp", "internal/wire"},
	"internal/sizing":         {"internal/release"},
	"internal/backlog":        {"internal/rdb"},
	"internal/paging":         {},
	"internal/script":         {"internal/lua", "internal/release", "internal/resp", "internal/verdict"},
	"internal/record":         {"internal/release", "internal/wire"},
	"internal/stream":         {"internal/quoted", "internal/seq"},
	"internal/quoted":         {"internal/release"},
	"internal/throttle":       {"internal/vfs"},
	"internal/relay":          {"internal/resp", "internal/verdict"},
	"internal/proxy":          {"internal/indexdef", "internal/relay", "internal/release", "internal/resp", "internal/verdict"},
	"internal/verdict":        {"internal/resp"},
	// What carries bytes between peers knows nothing of what they mean.
	"server/lobby":     {"internal/ordered"},
	"server/transport": {"internal/certs", "internal/host", "internal/names", "internal/wire"},
}

// impure are packages, with all below them, that no package that decides may
// import: the clock is covered apart, since durations are welcome.
var impure = []string{
	"crypto/rand", "io/ioutil", "log", "math/rand", "net", "os", "runtime", "sync", "syscall", "unsafe",
	"context", "testing", "golang.org/x/sys", module + "/internal/atomicptr",
}

// clock are the functions of package time that read the clock or wait for it.
var clock = []string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "NewTimer", "NewTicker", "Tick"}

func TestArrows(t *testing.T) {
	for dir, files := range goFiles(t) {
		top, _, _ := strings.Cut(dir, "/")
		if top == "cmd" || top == "tests" {
			continue
		}
		allowed := slices.Concat(rule(dir), standIns)
		for name, f := range files {
			for _, imp := range importPaths(t, f) {
				inner, ok := strings.CutPrefix(imp, module+"/")
				if ok && inner != dir && !slices.Contains(allowed, inner) && !slices.Contains(allowed, path.Dir(inner)) {
					t.Errorf("%s imports %s; %s may import only %v of this module (ARCHITECTURE.md)", name, imp, dir, allowed)
				}
			}
		}
	}
}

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

func TestDecidersArePure(t *testing.T) {
	checked := 0
	for dir, files := range goFiles(t) {
		if !slices.ContainsFunc(pure, func(p string) bool { return dir == p || strings.HasPrefix(dir, p+"/") }) {
			continue
		}
		for name, f := range files {
			checked++
			for _, problem := range impurities(t, f) {
				t.Errorf("%s: %s; what decides must be a function of its inputs", name, problem)
			}
		}
	}
	require.NotZero(t, checked)
}

// TestRespKnowsNoNetwork: the codec is shared by the server and the client.
func TestRespKnowsNoNetwork(t *testing.T) {
	files := goFiles(t)["internal/resp"]
	require.NotEmpty(t, files)
	for name, f := range files {
		for _, imp := range importPaths(t, f) {
			require.NotEqual(t, "net", strings.Split(imp, "/")[0], "%s imports %s", name, imp)
		}
	}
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
