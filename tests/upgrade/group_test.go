//go:build e2e

package upgrade

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/process"
)

const password = "the-password-of-the-default-user"

// group is a group with users, an archive and a session. Each member has a plain client.
type group struct {
	*process.Group
	t       *testing.T
	dir     string
	archive string
	clients []*plainClient
	session string
	level   string // of the earlier release
	steps   int    // calls of use so far
	spills  bool   // it has values-on-disk
}

// startGroup starts a group of the earlier release, at the level of that release.
func startGroup(t *testing.T, b builds, o process.Options) *group {
	t.Helper()
	g := &group{t: t, dir: t.TempDir(), archive: t.TempDir(), level: b.level}
	o.Dir, o.Binary, o.Password, o.BootstrapOnce = g.dir, b.old.Server(), password, true
	o.Args = []string{"--archive", g.archive, "--snapshot-min-bytes", "50000"}
	g.Group = process.StartGroup(t, o)
	require.NoError(t, g.AwaitField(t.Context(), "feature_level", b.level))
	send(g.t, g.Members[0], "ACL", "SETUSER", appUser, "on", ">"+appPassword, "~{app*", "+@all", "-@admin")
	g.session = send(g.t, g.Members[0], "DISKV.SESSION")
	require.NoError(t, g.Converged(t.Context()))
	for _, m := range g.Members {
		c := &plainClient{t: t, member: m}
		c.start()
		g.clients = append(g.clients, c)
	}
	return g
}

// send returns the reply to a command that must succeed.
func send(t *testing.T, m *process.Member, command ...string) string {
	t.Helper()
	c, err := m.Dial()
	require.NoError(t, err)
	defer c.Close()
	c.Timeout = process.Patience
	v, err := c.Do(command...)
	require.NoError(t, err, "%q at %s", command, m.Name)
	return text(v)
}

func (g *group) run(p process.Programs, line string, more ...string) string {
	g.t.Helper()
	out, err := p.Run(g.t.Context(), line, more...)
	require.NoError(g.t, err)
	return out
}

// control runs diskvctl against the group.
func (g *group) control(p process.Programs, line string) {
	g.t.Helper()
	g.run(p, "diskvctl "+line, "--password-file", filepath.Join(g.dir, "password"), "--addr", strings.Join(g.Public, ","))
}

// use changes a session, a user, a setting and a library at one member, and checks the
// changes at all members.
func (g *group) use(at *process.Member) {
	g.t.Helper()
	g.steps++
	step := strconv.Itoa(g.steps)
	once := []string{"DISKV.ONCE", "once", g.session, step, "INCR", "once"}
	send(g.t, at, once...)
	send(g.t, at, "ACL", "SETUSER", "visitor", "reset", "on", ">password-"+step, "~once", "+get")
	send(g.t, at, "CONFIG", "SET", "lfu-log-factor", step)
	send(g.t, at, "FUNCTION", "LOAD", "REPLACE", "#!lua name=steps\nredis.register_function('step', function() return "+step+" end)")
	for _, m := range g.Members {
		require.Equal(g.t, step, send(g.t, m, once...))
		require.Equal(g.t, step, send(g.t, m, "FCALL", "step", "0"))
		require.NoError(g.t, process.Await(g.t.Context(), "the new password", func() error {
			c, err := process.DialAs(m.Addr, "visitor", "password-"+step)
			if err != nil {
				return err
			}
			defer c.Close()
			_, err = c.Do("GET", "once")
			return err
		}))
		g.clients[m.Index].awaitRounds()
	}
	if !release.Lacks(g.level, release.Indexes) {
		g.useDocuments(at, step)
	}
	if g.spills {
		g.useColdValues(at)
	}
}

// useDocuments adds an indexed JSON document and an item of a Bloom filter at one member. All members
// must have those of every step.
func (g *group) useDocuments(at *process.Member, step string) {
	g.t.Helper()
	if g.steps == 1 {
		send(g.t, at, strings.Fields("FT.CREATE steps ON JSON PREFIX 1 step: SCHEMA $.n AS n NUMERIC $.text AS text TEXT")...)
	}
	send(g.t, at, "JSON.SET", "step:"+step, "$", `{"n":`+step+`,"text":"rolling upgrades"}`)
	send(g.t, at, "BF.ADD", "filter", step)
	for _, m := range g.Members {
		require.Equal(g.t, step, send(g.t, m, "JSON.GET", "step:"+step, ".n"))
		require.Equal(g.t, step, send(g.t, m, "BF.CARD", "filter"))
		require.Equal(g.t, "["+step+"]", send(g.t, m, "FT.SEARCH", "steps", "upgrade @n:[1 +inf]", "LIMIT", "0", "0"))
	}
}

// followersFirst returns the members with the leader last. In that order each build follows
// a leader of the other one.
func (g *group) followersFirst() []*process.Member {
	g.t.Helper()
	leader, err := g.Leader(g.t.Context())
	require.NoError(g.t, err)
	return append(slices.Delete(slices.Clone(g.Members), leader.Index, leader.Index+1), leader)
}

// replace restarts a member with other programs, which find a snapshot and a log of the
// former ones. Only the client of that member pauses.
func (g *group) replace(m *process.Member, p process.Programs) {
	g.t.Helper()
	g.stopMember(m)
	g.startMember(m, p)
}

// stopMember stops a member with a snapshot and a log, and its client.
func (g *group) stopMember(m *process.Member) {
	g.t.Helper()
	c := g.clients[m.Index]
	send(g.t, m, "SAVE")
	c.awaitRounds()
	c.stop()
	status, err := m.Stop(process.Patiently(g.t))
	require.NoError(g.t, err)
	require.Zero(g.t, status)
}

// startMember starts a member with some programs, and its client.
func (g *group) startMember(m *process.Member, p process.Programs) {
	g.t.Helper()
	m.Binary = p.Server()
	require.NoError(g.t, m.Start())
	require.NoError(g.t, g.Ready(g.t.Context()))
	g.clients[m.Index].start()
	g.use(m)
}

// replaceDisk lets a member fetch the state from the others.
func (g *group) replaceDisk(m *process.Member) {
	g.t.Helper()
	epoch, err := m.Number("epoch")
	require.NoError(g.t, err)
	g.clients[m.Index].stop()
	require.NoError(g.t, m.LoseDisk())
	require.NoError(g.t, m.Start())
	require.NoError(g.t, m.Readmitted(g.t.Context(), epoch))
	g.clients[m.Index].start()
	g.use(m)
}

// awaitArchive waits until the present leader has archived the entries so far.
func (g *group) awaitArchive() {
	g.t.Helper()
	leader, err := g.Leader(g.t.Context())
	require.NoError(g.t, err)
	want, err := leader.Number("slot_applied")
	require.NoError(g.t, err)
	require.NoError(g.t, process.Await(g.t.Context(), "the archive", func() error {
		info, err := leader.Info()
		if slot, _ := strconv.ParseUint(info["archive_slot"], 10, 64); err == nil && (slot < want || info["archive_status"] != "ok") {
			err = fmt.Errorf("it has slot %d of %d: %s", slot, want, info["archive_error"])
		}
		return err
	}))
}

// stop ends the clients and the members.
func (g *group) stop() {
	g.t.Helper()
	for _, c := range g.clients {
		c.stop()
	}
	require.NoError(g.t, g.Converged(g.t.Context()))
	require.NoError(g.t, g.Stop(process.Patiently(g.t)))
}

func (g *group) start() {
	g.t.Helper()
	require.NoError(g.t, g.Start())
	require.NoError(g.t, g.Ready(g.t.Context()))
	for _, c := range g.clients {
		c.start()
	}
}

// verify checks the files of the stopped group with the tools of a build.
// The archive must lead to the same keys as the directory of a member.
func (g *group) verify(p process.Programs) {
	g.t.Helper()
	var dirs []string
	for _, m := range g.Members {
		dirs = append(dirs, m.Dir)
		require.NotContains(g.t, m.Output(), "differ", m.Name)
	}
	g.run(p, "diskvlog verify", dirs...)
	g.run(p, "diskvctl backup verify", g.archive)
	const export = "diskvlog replay --until end --accepted --resp --prefix {app --prefix once --out -"
	keys := g.run(p, export, dirs[0])
	require.Contains(g.t, keys, "{app0}count")
	require.Equal(g.t, keys, g.run(p, export, g.archive))
}
