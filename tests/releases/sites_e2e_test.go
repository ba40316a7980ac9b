//go:build e2e

package releases

import (
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/releases/site"
	"diskv/tests/support/process"
	"diskv/tests/support/turn"
)

var buildPrograms func() (process.Programs, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "programs")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	buildPrograms = sync.OnceValues(func() (process.Programs, error) { return process.BuildPrograms(dir) })
	m.Run()
}

func programs(t *testing.T) process.Programs {
	t.Helper()
	p, err := buildPrograms()
	require.NoError(t, err)
	return p
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	require.NotEmpty(t, b)
	return strings.TrimSuffix(string(b), "\n")
}

// withdrawn has the names that no manual has shown, and whose end the changelog announces.
var withdrawn = []string{"store info handovers_incoming", "store info handovers_outgoing"}

// requireNames checks that no other line of names.txt is missing today.
func requireNames(t *testing.T, dir string, today []string) {
	t.Helper()
	today = slices.Concat(today, withdrawn)
	gone := slices.DeleteFunc(strings.Split(read(t, dir, "names.txt"), "\n"), func(name string) bool { return slices.Contains(today, name) })
	assert.Empty(t, gone, "programs of users rely on these names")
}

func TestFlagsAndVariablesStillExist(t *testing.T) {
	today, err := site.ProgramNames(t.Context(), programs(t))
	require.NoError(t, err)
	for _, r := range recorded {
		requireNames(t, filepath.Join("testdata", r.name, "programs"), today)
	}
}

// opened is a copy of a site in the working directory.
type opened struct {
	site.Site
	*process.Cluster
	t        *testing.T
	programs process.Programs
	dir      string // has the recording
	upgraded bool
	written  int64 // increments of the counter since then
}

// eachSite runs a test for the recorded sites. A turn of CI takes one in share of them.
func eachSite(t *testing.T, share int, test func(*opened)) {
	t.Helper()
	p := programs(t)
	for i, r := range recorded {
		for j, siteName := range r.sites {
			if !turn.TakesIndex(i+j, share) {
				continue
			}
			name, s := r.name, site.All[slices.IndexFunc(site.All, func(s site.Site) bool { return s.Name == siteName })]
			t.Run(name+"/"+s.Name, func(t *testing.T) {
				recording := unpack(t, name, "sites", s.Name)
				test(&opened{Site: s, t: t, programs: p, dir: recording})
			})
		}
	}
}

// unpack makes a copy of a recorded site the working directory. It returns the directory of the recording.
func unpack(t *testing.T, path ...string) string {
	t.Helper()
	recording, err := filepath.Abs(filepath.Join("testdata", filepath.Join(path...)))
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	out, err := exec.Command("tar", "--no-same-owner", "-xzf", filepath.Join(recording, "files.tar.gz")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return recording
}

func TestToolsRebuildTheRecordedStates(t *testing.T) {
	eachSite(t, 1, func(o *opened) {
		before := golden.Tree(o.t, ".")
		today, err := o.Offline(o.t.Context(), o.programs)
		require.NoError(o.t, err)
		require.Equal(o.t, read(o.t, o.dir, "offline.txt"), strings.Join(today, "\n"))
		if o.History == site.Encrypted {
			o.requireEncryption()
		}
		require.Equal(o.t, before, golden.Tree(o.t, "."))
	})
}

// requireEncryption checks that no tool reads the backups without their key.
func (o *opened) requireEncryption() {
	o.t.Helper()
	for _, location := range []string{site.Archive, site.Backup} {
		_, err := o.programs.Run(o.t.Context(), "diskvctl restore --index 0 --from", location, "--dir", o.t.TempDir())
		require.ErrorContains(o.t, err, "--private-key")
	}
}

func TestServersContinueTheRecordedDirectories(t *testing.T) {
	eachSite(t, 4, func(o *opened) {
		t, ctx := o.t, o.t.Context()
		o.start()
		o.use()
		if o.History == site.Spilled {
			o.requireColdReads()
		}

		o.finishUpgrade()
		o.use()
		o.restart(func() {})
		o.use()

		if o.Masters != nil {
			config, err := o.Masters.Leave(ctx, 2)
			require.NoError(t, err)
			require.NoError(t, o.Settled(ctx, config))
			o.count()
			o.restart(func() { o.run("diskvctl backup verify " + site.Archive) })
			return
		}
		if o.History == site.Grown {
			o.requireVoters()
			o.restart(func() { o.run("diskvctl backup verify " + site.Archive) })
			return
		}
		o.restart(func() {
			o.run("diskvctl backup verify " + site.Archive + o.KeyFlag())
			for _, m := range o.Members() {
				o.run(fmt.Sprint("diskvctl restore --from ", site.Archive, " --dir ", m.Dir, " --index ", m.Index, o.KeyFlag()))
			}
		})
		o.awaitLevel(release.Current.String())
		o.use()
	})
}

// Below level 0.3 the data may take half of --max-memory. From then on it may take
// four fifths of all above 96 MiB.
const (
	recordedRoom = "maxmemory|$10|9477576192"
	upgradedRoom = "maxmemory|$11|15083591268"
)

// start starts the members, and checks their level and names. A group that follows a source takes
// one write from it, and then becomes a primary.
func (o *opened) start() {
	t := o.t
	follows := o.History == site.Following
	if follows {
		serveSource(t, read(t, o.dir, "source.txt"))
	}
	o.Cluster = process.StartCluster(t, o.Resumed(o.programs))
	if o.History == site.Converted {
		require.NoError(t, o.Extend(process.Patiently(t), 1))
	}
	o.awaitLevel(release.Floor.String())
	if o.History == site.Grown {
		o.requireVoters()
	}
	if follows {
		o.awaitWriteOfTheSource()
	}
	today, err := site.ServerNames(o.Cluster)
	require.NoError(t, err)
	requireNames(t, o.dir, today)
	if follows {
		_, err = o.do("INCR " + site.Later)
		require.ErrorContains(t, err, "READONLY")
		_, err = o.do("REPLICAOF NO ONE")
		require.NoError(t, err)
	}
}

func (o *opened) awaitWriteOfTheSource() {
	o.t.Helper()
	require.NoError(o.t, o.Groups[0].AwaitField(o.t.Context(), "master_link_status", "up"))
	require.NoError(o.t, process.Await(o.t.Context(), "the write of the source", func() error {
		v, err := o.do("GET " + site.Later)
		if err == nil && string(v.Str) != "1" {
			err = fmt.Errorf("the counter is %s", v.Str)
		}
		return err
	}))
	o.written++
}

// requireColdReads checks that every member has read values from its recorded files.
func (o *opened) requireColdReads() {
	o.t.Helper()
	for _, m := range o.Members() {
		reads, err := m.Number("values_cold_reads")
		require.NoError(o.t, err)
		require.NotZero(o.t, reads, m.Name)
	}
}

// requireVoters checks that every member has its recorded place.
func (o *opened) requireVoters() {
	o.t.Helper()
	for _, m := range o.Members() {
		places, err := m.Places()
		require.NoError(o.t, err)
		require.Len(o.t, places, len(o.Members()))
		require.Equal(o.t, m.Index, places[m.Public].ID)
		require.Equal(o.t, "voter", places[m.Public].State)
	}
}

func (o *opened) run(line string) {
	o.t.Helper()
	_, err := o.programs.Run(o.t.Context(), line)
	require.NoError(o.t, err)
}

func (o *opened) awaitLevel(level string) {
	o.t.Helper()
	for _, g := range o.All() {
		require.NoError(o.t, g.AwaitField(o.t.Context(), "feature_level", level))
	}
}

// finishUpgrade raises the level to that of this release.
func (o *opened) finishUpgrade() {
	o.t.Helper()
	if o.hasScopeConflict() {
		o.run(site.Control(o.Shardmasters) + " option set forward yes")
	}
	for _, g := range o.All() { // the shardmasters first
		require.NoError(o.t, g.AwaitField(o.t.Context(), "feature_level_next", release.Current.String()))
		o.run(site.Control(g) + " upgrade finish")
		require.NoError(o.t, g.AwaitField(o.t.Context(), "feature_level", release.Current.String()))
	}
	o.upgraded = true
}

const groupScope, clusterScope = "keyspace-scope|$5|group", "keyspace-scope|$7|cluster"

// hasScopeConflict reports whether the site is a cluster that was recorded with forwarding, but with the scope of one group.
func (o *opened) hasScopeConflict() bool {
	return o.Masters != nil && !strings.Contains(read(o.t, o.dir, "content.txt"), clusterScope)
}

// coverAllGroups changes the recorded replies of such a cluster to those after the end of the conflict.
func coverAllGroups(scripts []golden.Script) {
	var keys int
	var sizes []*string
	for _, script := range scripts[1:] { // after the shardmasters
		for i := range script.Steps {
			step := &script.Steps[i]
			step.Reply = strings.ReplaceAll(step.Reply, groupScope, clusterScope)
			if step.Line == "DBSIZE" {
				n, _ := strconv.Atoi(strings.TrimPrefix(step.Reply, ":"))
				keys += n
				sizes = append(sizes, &step.Reply)
			}
		}
	}
	for _, size := range sizes {
		*size = fmt.Sprint(":", keys)
	}
}

// restart stops all members when they have archived their entries, and starts them again.
func (o *opened) restart(meanwhile func()) {
	o.t.Helper()
	ctx := process.Patiently(o.t)
	for _, g := range o.All() {
		require.NoError(o.t, g.Converged(ctx))
		require.NoError(o.t, g.Stop(ctx))
	}
	meanwhile()
	for _, g := range o.All() {
		require.NoError(o.t, g.Start())
	}
	for _, g := range o.All() {
		require.NoError(o.t, g.Ready(ctx))
	}
}

func (o *opened) do(line string) (resp.Value, error) {
	o.t.Helper()
	c, err := o.Groups[0].Members[0].Dial()
	require.NoError(o.t, err)
	defer c.Close()
	return site.Do(c, line)
}

// use compares the content with the recording, and writes.
func (o *opened) use() {
	o.t.Helper()
	o.checkSession()
	content := read(o.t, o.dir, "content.txt")
	content = strings.ReplaceAll(content, recordedRoom, upgradedRoom)
	content = strings.ReplaceAll(content, "$23|2.9999999999999999e+100", "$6|3e+100") // the same number, in its shortest form
	if o.upgraded {
		content = strings.ReplaceAll(content, "replicate-publish|$2|no", "replicate-publish|$3|yes")
	}
	scripts := golden.ParseScripts(content)
	if o.upgraded && o.hasScopeConflict() {
		coverAllGroups(scripts)
	}
	if o.Masters != nil {
		o.awaitSharedPrograms(scripts)
	}
	for i, script := range scripts {
		for _, m := range o.All()[i].Members {
			today, err := site.Ask(m, script)
			require.NoError(o.t, err)
			require.Equal(o.t, script, today, m.Name)
		}
	}
	o.checkExpiry()
	o.checkReader()
	o.count()
}

// awaitSharedPrograms waits until the last group of a cluster has the libraries and scripts that
// the first one was recorded with, and expects them there from now on.
func (o *opened) awaitSharedPrograms(scripts []golden.Script) {
	o.t.Helper()
	first, last := scripts[1], scripts[2] // after the shardmasters
	for i, step := range last.Steps {
		if strings.HasPrefix(step.Line, "FUNCTION ") || strings.HasPrefix(step.Line, "SCRIPT ") {
			require.Equal(o.t, step.Line, first.Steps[i].Line)
			last.Steps[i] = first.Steps[i]
		}
	}
	require.EventuallyWithT(o.t, func(t *assert.CollectT) {
		today, err := site.Ask(o.All()[2].Members[0], last)
		require.NoError(t, err)
		require.Equal(t, last, today)
	}, time.Minute, 10*time.Millisecond)
}

// checkSession repeats a recorded operation. The content shows that it has no effect, whether
// or not the hour of its session has passed.
func (o *opened) checkSession() {
	o.t.Helper()
	v, err := o.do(read(o.t, o.dir, "session.txt"))
	if refusal, ok := errors.AsType[resp.ErrorReply](err); !ok || !strings.HasPrefix(string(refusal), kv.CodeSessionExpired) {
		require.NoError(o.t, err)
		require.EqualValues(o.t, 1, v.Int)
	}
}

// checkExpiry accepts two dates. A key keeps its date, unless the clock is before the recording
// or more than a year after it. Then the key resumes its remaining time to live.
func (o *opened) checkExpiry() {
	o.t.Helper()
	session, err := kv.ParseSessionID([]byte(strings.Fields(read(o.t, o.dir, "session.txt"))[2]))
	require.NoError(o.t, err)
	age := time.Since(time.Unix(0, session.Birth()))
	v, err := o.do("EXPIRETIME {b}expiring")
	require.NoError(o.t, err)
	shift := time.Unix(v.Int, 0).Sub(time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))
	require.Less(o.t, min(shift.Abs(), (shift-age).Abs()), time.Hour, "the date has moved by %v in %v", shift, age)
}

func (o *opened) checkReader() {
	o.t.Helper()
	c, err := process.DialAs(o.Groups[0].Members[0].Addr, site.Reader, site.ReaderPW)
	require.NoError(o.t, err)
	defer c.Close()
	_, err = c.Do("GET", "{b}string")
	require.ErrorContains(o.t, err, "NOPERM")
	_, err = c.Do("DEL", "{a}string")
	require.ErrorContains(o.t, err, "NOPERM")
}

// count writes to the only key that the recorded reads omit.
func (o *opened) count() {
	o.t.Helper()
	o.written++
	v, err := o.do("INCR " + site.Later)
	require.NoError(o.t, err)
	require.Equal(o.t, o.written, v.Int)
}
