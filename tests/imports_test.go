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
var pure = []string{"internal/idlewrite", "internal/anysort", "internal/state/cold", "internal/state/paging", "paxos", "replica", "kv", "shard", "internal/redis/acl", "internal/state/audience", "internal/redis/backlog", "internal/data/datatype", "kv/internal/geo", "internal/redis/lua", "internal/ordered", "internal/data/hll", "internal/redis/indexdef", "internal/data/jsondoc", "internal/data/jsonpath", "internal/redis/valkeyjson", "internal/redis/deeppaths", "internal/quoted", "internal/redis/rdb", "internal/redis/ingest", "internal/redis/script", "internal/data/seq", "internal/data/stream", "kv/internal/paged", "kv/internal/bitmap", "internal/state/clienttag", "internal/state/origin", "internal/state/upstream", "internal/state/switchover", "server/dispatch", "server/loop", "internal/state/groupopt", "internal/state/sizing", "internal/health", "internal/redis/relay", "internal/redis/proxy", "internal/state/settingdef"}

// standIns replace parts of the standard library that compile slowly. Every package may import them.
var standIns = []string{"internal/anysort", "internal/atomicptr"}

// arrows says which packages of this module each may import. A directory
// without a line may import none, and everything below a directory has that
// one's line unless it has its own. Programs and tests may import anything.
var arrows = map[string][]string{
	"wal":      {"internal/sys/iolock", "internal/release", "internal/sys/vfs", "internal/wire"},
	"snapshot": {"internal/release", "internal/sys/throttle", "internal/sys/vfs", "internal/wire"},
	"paxos":    {"paxos/internal", "internal/release", "internal/wire"},
	"replica":  {"internal/state/diskspace", "internal/redis/resp", "internal/state/cold", "replica/internal", "paxos", "internal/state/sizing", "internal/state/groupopt", "internal/coroutine", "internal/state/clienttag", "internal/state/origin", "internal/release", "internal/wire"},
	"shard":    {"internal/wire"},
	"kv": {
		"internal/idlewrite", "internal/state/settingdef", "internal/redis/relay", "internal/state/cold", "internal/data/hll", "internal/state/sizing", "internal/state/paging", "internal/ordered", "internal/redis/valkeyjson", "internal/state/undomark", "internal/redis/deeppaths", "internal/quoted", "kv/internal", "kv/internal/types/stream", "internal/redis/indexdef", "shard", "internal/data/datatype", "internal/state/groupopt", "internal/redis/acl", "internal/state/audience", "internal/redis/backlog", "internal/state/clienttag", "internal/state/origin", "internal/state/upstream", "internal/state/switchover", "internal/data/piece", "internal/redis/rdb", "internal/redis/script", "internal/data/seq", "internal/data/stream", "kv/internal/paged",
		"internal/release", "internal/record", "internal/wire", "internal/redis/resp",
	},
	// No package below kv imports kv, so no command can name the store.
	"kv/internal/generic": {
		"kv/internal/types", "kv/internal/value", "kv/internal/draft", "kv/internal/command", "kv/internal/keyspace", "kv/internal/work",
		"shard", "internal/data/datatype", "internal/redis/rdb", "internal/release", "internal/redis/resp", "internal/data/seq", "internal/data/stream",
	},
	"kv/internal/types": {
		"kv/internal/types", "kv/internal/value", "kv/internal/dated", "kv/internal/draft", "kv/internal/command", "kv/internal/effect", "kv/internal/keyspace", "kv/internal/work",
		"shard", "kv/internal/bitmap", "internal/data/datatype", "kv/internal/geo", "internal/data/hll", "internal/data/jsondoc", "internal/data/jsonpath", "internal/redis/valkeyjson", "internal/redis/deeppaths", "internal/quoted", "internal/redis/lua/portable", "internal/redis/rdb", "internal/release", "internal/redis/resp", "internal/data/seq", "internal/data/stream",
	},
	"kv/internal/search": {
		"kv/internal/search", "internal/coroutine", "internal/state/paging", "internal/redis/indexdef", "kv/internal/command", "kv/internal/dated", "kv/internal/draft", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work", "shard",
		"internal/redis/acl", "kv/internal/geo", "internal/data/jsondoc", "internal/data/jsonpath", "internal/redis/lua/portable", "internal/data/piece", "internal/quoted", "internal/release", "internal/redis/resp", "internal/data/seq", "internal/data/vector", "internal/wire",
	},
	"kv/internal/value": {
		"kv/internal/draft", "kv/internal/command", "kv/internal/effect", "kv/internal/keyspace", "kv/internal/work",
		"internal/data/datatype", "internal/redis/rdb", "internal/release", "internal/redis/resp", "internal/data/seq",
	},
	"kv/internal/effect":     {"internal/redis/indexdef", "kv/internal/command", "kv/internal/keyspace", "kv/internal/work", "shard", "internal/redis/backlog", "internal/redis/rdb", "internal/release", "internal/redis/resp"},
	"internal/data/datatype": {"internal/release"},
	"kv/internal/dated":      {"internal/data/seq"},
	"kv/internal/victims":    {"kv/internal/command", "kv/internal/keyspace", "shard"},
	"kv/internal/draft":      {"kv/internal/command", "kv/internal/dated", "kv/internal/keyspace", "kv/internal/work", "internal/release", "internal/redis/resp", "internal/data/seq"},
	"kv/internal/command":    {"internal/redis/deeppaths", "internal/redis/rdb", "internal/data/datatype", "kv/internal/keyspace", "kv/internal/work", "shard", "internal/redis/acl", "internal/data/hll", "kv/internal/paged", "internal/release", "internal/redis/resp", "internal/data/seq", "internal/data/stream"},
	"kv/internal/spill":      {"shard", "tests/coldtest", "internal/state/cold", "internal/record", "internal/wire", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work"},
	"kv/internal/keyspace":   {"internal/quoted", "internal/state/cold", "internal/ordered", "internal/data/btreenode", "internal/data/datatype", "kv/internal/dated", "kv/internal/work", "shard", "kv/internal/paged", "internal/data/piece", "internal/record", "internal/release", "internal/data/seq", "internal/wire"},
	"kv/internal/cursor":     {"internal/ordered", "kv/internal/command", "kv/internal/image", "kv/internal/keyspace", "kv/internal/work", "shard", "internal/release", "internal/wire"},
	"kv/internal/session":    {"internal/ordered", "kv/internal/image", "kv/internal/keyspace", "shard", "internal/redis/acl", "internal/release", "internal/wire"},
	"kv/internal/program": {
		"internal/ordered", "kv/internal/command", "kv/internal/image", "kv/internal/work", "shard",
		"internal/record", "internal/release", "internal/redis/resp", "internal/redis/script", "internal/wire",
	},
	"kv/internal/sharding": {
		"kv/internal/command", "kv/internal/image", "kv/internal/keyspace", "kv/internal/session", "kv/internal/work", "shard",
		"internal/release", "internal/wire",
	},
	"kv/internal/image": {
		"internal/state/cold", "kv/internal/command", "kv/internal/keyspace", "kv/internal/setup", "shard",
		"internal/state/groupopt", "kv/internal/paged", "internal/record", "internal/release", "internal/data/seq", "internal/state/switchover", "internal/wire",
	},
	"kv/internal/deletions": {"internal/state/clienttag"},
	"kv/internal/lowdisk":   {},
	"kv/internal/setup":     {"shard", "internal/record", "internal/wire"},
	"kv/internal/work":      {"kv/internal/paged", "internal/data/piece", "internal/release"},

	"internal/state/cold":     {"internal/record", "internal/release", "internal/wire"},
	"internal/state/audience": {"internal/wire"},
	"internal/redis/tracking": {"shard", "internal/redis/push", "internal/redis/resp"},

	"kv/internal/geo": {"internal/redis/lua/portable"},
	"shard/master":    {"shard", "internal/state/groupopt", "internal/record", "internal/release", "internal/wire", "internal/redis/resp"},
	"shard/mark":      {"kv", "shard", "shard/master", "internal/redis/resp"},
	"shard/migrate":   {"kv", "shard", "shard/master", "internal/release", "internal/redis/verdict", "internal/redis/resp"},
	"client":          {"shard", "internal/sys/certs", "internal/sys/names", "internal/sys/names", "internal/redis/resp", "internal/redis/verdict"},
	"server":          {"internal/sys/sockets", "server/config", "server/internal/follow", "server/internal/graphs", "server/internal/idle", "server/internal/inherit", "server/join", "server/lobby", "server/monitor", "server/node", "server/redis", "server/route", "server/transport", "datadir", "replica", "paxos", "internal/release"},
	"server/redis": {
		"server/internal", "server/config", "server/monitor", "server/node", "server/route", "server/transport",
		"replica", "paxos", "kv", "internal/redis/acl", "internal/sys/host", "internal/release", "internal/redis/resp", "internal/state/sizing", "internal/redis/tracking",
	},
	// The parts of a connection. conn knows no command, a session executes none, and the pipeline and the handlers see each other through interfaces.
	"server/internal/conn": {
		"server/internal/clientlist", "server/internal/epoll", "server/internal/limits", "server/internal/settings", "server/internal/stats",
		"internal/sys/vfs", "internal/sys/host", "internal/sys/iolock", "internal/redis/push", "internal/redis/relay", "internal/release", "internal/redis/resp", "internal/state/sizing", "internal/sys/sockets", "replica", "server/config", "server/lobby", "server/node", "server/transport",
	},
	"server/internal/command": {
		"internal/idlewrite", "server/internal/admin", "server/internal/cluster",
		"internal/redis/acl", "internal/redis/resp", "kv", "server/monitor", "server/route", "shard/master",
	},
	"server/internal/session": {
		"server/internal/admin", "server/internal/auth", "server/internal/clientlist", "server/internal/command", "server/internal/conn", "server/internal/limits", "server/internal/pubsub", "server/internal/replicas", "server/internal/settings",
		"internal/redis/acl", "internal/state/clienttag", "internal/redis/push", "internal/release", "internal/redis/tracking", "internal/redis/verdict", "kv", "paxos", "server/config", "server/monitor", "server/node", "server/route", "shard",
	},
	"server/internal/pipeline": {
		"internal/idlewrite", "internal/redis/relay", "internal/state/cold", "internal/redis/indexdef", "server/internal/allkeys", "server/internal/barrier", "server/internal/command", "server/internal/conn", "server/internal/cursors", "server/internal/duty", "server/internal/limits", "server/internal/pipeline/internal/forecast", "server/internal/pubsub", "server/internal/readers", "server/internal/reserve", "server/internal/session", "server/internal/settings", "server/internal/stats", "server/internal/tracer",
		"internal/redis/push", "internal/redis/acl", "internal/state/audience", "internal/release", "internal/redis/resp", "internal/redis/tracking", "internal/redis/verdict", "kv", "paxos", "replica", "server/config", "server/dispatch", "server/loop", "server/monitor", "server/node", "server/route", "shard/master",
	},
	"server/internal/handlers": {
		"internal/redis/relay", "server/internal/admin", "server/internal/auth", "server/internal/barrier", "server/internal/clientlist", "server/internal/cluster", "server/internal/command", "server/internal/conn", "server/internal/cursors", "server/internal/keytransfer", "server/internal/pubsub", "server/internal/replicas", "server/internal/session", "server/internal/stats", "server/internal/tracer",
		"internal/redis/acl", "internal/redis/backlog", "internal/data/hll", "internal/sys/host", "internal/redis/push", "internal/release", "internal/redis/resp", "internal/state/sizing", "internal/redis/tracking", "kv", "paxos", "replica", "server/config", "server/monitor", "server/node", "server/route", "shard", "shard/mark", "shard/migrate",
	},
	// The other parts of server/redis know neither its clients nor its Server.
	"server/internal/admin": {
		"internal/state/settingdef", "internal/state/diskspace", "internal/sys/envelope", "internal/sys/iolock", "internal/sys/sockets", "server/internal", "server/config", "server/join", "server/monitor", "server/node", "server/route",
		"replica", "paxos", "kv", "internal/state/groupopt", "internal/redis/acl", "internal/redis/backlog", "internal/data/datatype", "internal/sys/conf", "internal/sys/input", "internal/sys/vfs", "internal/sys/host", "internal/release", "internal/state/upstream", "internal/redis/resp",
		"internal/sys/collector", "internal/redis/verdict", "internal/state/switchover", "internal/redis/tracking", "shard",
	},
	"server/internal/cluster":     {"server/internal/pubsub", "server/config", "server/node", "server/route", "server/transport", "replica", "paxos", "kv", "shard", "internal/state/groupopt", "internal/redis/resp"},
	"server/internal/auth":        {"internal/sys/input", "server/internal/barrier", "server/config", "server/node", "server/route", "replica", "paxos", "kv", "shard/migrate", "internal/redis/acl", "internal/redis/resp"},
	"server/internal/barrier":     {"server/node", "replica", "kv"},
	"server/internal/keytransfer": {"internal/sys/sockets", "kv", "internal/sys/certs", "internal/redis/resp"},
	"server/internal/limits":      {"server/config", "kv", "internal/release", "internal/redis/resp"},
	"server/internal/tracer":      {"internal/redis/push"},
	"server/internal/clientlist":  {"internal/redis/resp"},
	"server/internal/duty":        {"server/internal/stats", "server/monitor", "server/node", "replica", "kv", "internal/release"},
	"server/internal/allkeys":     {"kv", "shard", "internal/redis/resp"},
	"server/internal/follow":      {"internal/redis/deeppaths", "internal/state/sizing", "internal/redis/valkeyjson", "internal/sys/sockets", "internal/redis/indexdef", "internal/sys/respconn", "server/config", "server/node", "replica", "paxos", "kv", "shard", "internal/sys/certs", "internal/redis/ingest", "internal/redis/rdb", "internal/release", "internal/redis/resp", "internal/state/switchover", "internal/state/upstream"},
	"server/internal/graphs":      {"server/node", "replica", "kv"},
	"server/internal/guard":       {"datadir", "internal/sys/iolock"},
	"server/internal/defrag":      {"server/node", "replica", "kv", "internal/sys/collector"},
	"server/internal/idle":        {"server/node", "replica", "internal/sys/collector", "server/internal/defrag", "server/internal/hugepages"},
	"server/internal/inherit":     {"server/node", "server/route", "datadir/archive", "replica", "paxos", "internal/sys/blob", "internal/state/groupopt", "internal/sys/input", "internal/release", "internal/redis/resp"},
	"server/internal/pubsub":      {"server/node", "replica", "paxos", "kv", "shard", "internal/state/audience", "internal/redis/push", "internal/release", "internal/redis/resp", "internal/wire"},
	"server/internal/replicas":    {"internal/sys/sockets", "internal/state/switchover", "internal/redis/indexdef", "server/internal/reserve", "server/internal/settings", "server/node", "server/route", "replica", "paxos", "kv", "internal/redis/backlog", "internal/redis/rdb", "internal/release", "internal/redis/resp", "internal/state/upstream"},
	"internal/sys/collector":      {"internal/state/sizing"},
	"server/internal/reserve":     {"internal/sys/collector", "internal/state/sizing"},
	"server/internal/cursors":     {"server/internal/readers", "paxos", "internal/state/paging", "internal/redis/resp"},
	"server/internal/readers":     {"server/internal/reserve"},
	"server/internal/settings":    {"internal/state/settingdef"},
	"server/internal":             {},
	"server/monitor":              {"internal/state/settingdef", "server/internal/guard", "internal/redis/acl", "internal/sys/iolock", "internal/health", "internal/redis/resp", "server/internal/replicas", "internal/state/switchover", "server/node", "server/route", "replica", "paxos", "kv", "internal/state/groupopt", "internal/sys/certs", "internal/sys/host", "internal/release", "internal/state/upstream"},
	"server/route": {
		"internal/idlewrite", "internal/sys/iolock", "server/config", "server/node", "server/transport",
		"replica", "paxos", "kv", "shard", "shard/master", "shard/migrate", "internal/state/groupopt", "internal/sys/host", "internal/sys/input", "internal/sys/names", "internal/release", "internal/redis/resp", "internal/redis/verdict",
	},
	"server/node": {
		"internal/sys/envelope", "internal/sys/host", "server/loop", "shard/migrate", "server/internal/guard", "internal/sys/sockets", "server/config", "server/transport", "server/internal/reserve", "internal/sys/collector", "internal/state/sizing", "internal/state/cold",
		"datadir", "replica", "paxos", "kv", "shard", "shard/master", "wal", "internal/state/groupopt", "internal/sys/blob", "internal/release", "internal/state/switchover", "internal/state/upstream",
	},
	"server/join":     {"internal/sys/vfs", "internal/sys/sockets", "internal/sys/respconn", "datadir/archive", "internal/sys/blob", "internal/sys/input", "internal/release", "server/config", "server/transport", "datadir", "paxos", "internal/state/groupopt", "internal/sys/certs", "internal/redis/resp", "internal/redis/verdict"},
	"server/config":   {"internal/state/settingdef", "internal/sys/envelope", "internal/sys/cgroup", "internal/sys/collector", "server/transport", "kv", "replica", "paxos", "internal/state/groupopt", "internal/sys/certs", "internal/sys/conf", "internal/sys/host", "internal/release", "internal/sys/vfs"},
	"datadir":         {"internal/state/diskspace", "internal/sys/iolock", "internal/sys/quarantine", "replica", "paxos", "kv", "shard", "shard/master", "wal", "snapshot", "datadir/internal", "internal/state/cold", "internal/record", "internal/release", "internal/sys/throttle", "internal/sys/vfs"},
	"datadir/archive": {"kv", "internal/sys/memneed", "internal/sys/envelope", "datadir", "replica", "paxos", "shard", "shard/mark", "snapshot", "internal/state/groupopt", "internal/sys/blob", "internal/release", "internal/wire"},

	"datadir/internal/valuefile": {"snapshot", "internal/state/cold", "internal/sys/host", "internal/sys/iolock", "internal/release", "internal/sys/vfs"},
	"datadir/internal/transfer":  {"datadir/internal/valuefile", "snapshot", "internal/state/cold", "internal/release", "internal/sys/vfs", "internal/wire"},

	// Tools read directories with the code of those who write them, and run nothing.
	"datadir/inspect":           {"internal/sys/memneed", "internal/redis/indexdef", "internal/data/datatype", "internal/redis/ingest", "datadir", "replica", "paxos", "kv", "shard", "shard/master", "wal", "snapshot", "internal/state/groupopt", "internal/sys/host", "datadir/internal", "internal/state/cold", "internal/state/origin", "internal/state/upstream", "internal/redis/rdb", "internal/release", "internal/sys/vfs", "internal/redis/resp", "internal/data/stream"},
	"internal/sys/quarantine":   {"internal/sys/vfs"},
	"internal/sys/envelope":     {"internal/sys/input", "internal/release", "internal/wire"},
	"internal/state/groupopt":   {"internal/quoted", "internal/record", "internal/redis/resp", "internal/wire"},
	"internal/redis/acl":        {"internal/data/datatype", "internal/redis/resp", "internal/wire"},
	"internal/state/origin":     {"internal/state/clienttag", "internal/data/piece", "internal/wire"},
	"internal/state/upstream":   {"internal/redis/resp", "internal/wire"},
	"internal/sys/respconn":     {"internal/sys/sockets", "internal/redis/resp"},
	"internal/health":           {"internal/state/groupopt", "internal/sys/input", "internal/sys/pod", "internal/release", "internal/state/sizing", "internal/state/switchover", "internal/state/upstream"},
	"internal/sys/names":        {"internal/sys/sockets"},
	"internal/redis/resp":       {"internal/wire"},
	"server/loop":               {"server/dispatch", "kv", "replica", "paxos", "shard/master", "shard/migrate", "internal/state/groupopt", "internal/redis/indexdef", "internal/release", "internal/redis/resp", "internal/state/sizing"},
	"server/dispatch":           {"kv", "replica", "internal/state/cold", "internal/state/diskspace", "internal/release", "internal/redis/resp"},
	"internal/state/switchover": {"internal/redis/backlog", "internal/state/upstream", "internal/wire"},

	"internal/redis/lua":        {"internal/redis/lua"},
	"internal/data/piece":       {"internal/data/seq"},
	"internal/data/jsondoc":     {"internal/data/piece", "internal/data/seq"},
	"internal/redis/valkeyjson": {"internal/data/jsondoc", "internal/data/jsonpath"},
	"internal/data/jsonpath":    {"internal/data/jsondoc"},
	"kv/internal/paged":         {"internal/data/seq"},
	"cmd/internal/cli":          {"internal/sys/input", "internal/release", "internal/state/settingdef"},
	"internal/sys/conf":         {"internal/sys/input", "internal/redis/resp"},
	"internal/sys/certs":        {"internal/sys/input"},
	"datadir/internal/legacy":   {"internal/ordered", "replica", "paxos", "shard", "shard/master", "wal", "snapshot", "internal/record", "internal/release", "internal/redis/resp", "internal/sys/vfs", "internal/wire"},
	"internal/sys/blob":         {"internal/sys/sockets", "internal/sys/blob", "internal/sys/input", "internal/sys/vfs"},
	"internal/redis/rdb":        {"internal/data/seq", "internal/release", "internal/data/datatype", "internal/redis/resp", "internal/data/stream"},
	"internal/redis/ingest":     {"internal/data/jsondoc", "internal/redis/indexdef", "internal/data/datatype", "internal/release", "internal/redis/resp", "internal/redis/rdb", "internal/data/stream"},
	"internal/redis/indexdef":   {"internal/redis/resp", "internal/wire"},
	"internal/state/sizing":     {"internal/release"},
	"internal/redis/backlog":    {"internal/redis/rdb"},
	"internal/state/paging":     {},
	"internal/redis/script":     {"internal/redis/lua", "internal/release", "internal/redis/resp", "internal/redis/verdict"},
	"internal/record":           {"internal/release", "internal/wire"},
	"internal/data/stream":      {"internal/quoted", "internal/data/seq"},
	"internal/quoted":           {"internal/release"},
	"internal/sys/throttle":     {"internal/sys/vfs"},
	"internal/redis/relay":      {"internal/redis/resp", "internal/redis/verdict"},
	"internal/redis/proxy":      {"internal/redis/indexdef", "internal/redis/relay", "internal/release", "internal/redis/resp", "internal/redis/verdict"},
	"internal/redis/verdict":    {"internal/redis/resp"},
	// What carries bytes between peers knows nothing of what they mean.
	"server/lobby":     {"internal/ordered"},
	"server/transport": {"internal/sys/certs", "internal/sys/host", "internal/sys/names", "internal/wire"},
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
	files := goFiles(t)["internal/redis/resp"]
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
