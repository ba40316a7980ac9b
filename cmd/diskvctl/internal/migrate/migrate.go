// Package migrate moves a live Redis or Valkey to a diskv group, and back.
//
// A switch is a failover, as FAILOVER of Redis: stop the writes, wait for the last one, and swap the roles within
// one history. The tool may die after any step, so it keeps nothing itself. The group stores the phase and the old
// settings (package switchover), and each run goes on from there.
//
// Three rules keep both sides from taking writes at once:
//
//  1. A run asks the group to take writes only after it has seen Redis as a replica.
//  2. A run lets Redis take writes only after its own edit in a phase in which the group takes none.
//  3. It does so on a connection that is older than that edit, and whoever makes Redis a replica closes all
//     connections. So a run that was suspended in between cannot act on an old phase.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"diskv/internal/data/datatype"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
)

// Options are the surroundings of one run.
type Options struct {
	Login   upstream.Login // of the operator at the group
	Timeout time.Duration  // of each request, and of each wait without progress

	// Source replaces the stored logins at the source, if it is not nil.
	Source *Source
	// Via is the address under which the old primary reaches the group. Empty means that of a member.
	Via string
	// Overwrite permits a full copy onto data that is no copy of the other side.
	Overwrite bool
	// Guarded replaces [switchover.State.Guarded], if it is not nil.
	Guarded *bool
	// Force lets [Move.Finish] end a move in any phase.
	Force bool

	// Say reports a finished step in one line, and Warn something that needs attention.
	Say, Warn func(format string, args ...any)
	// Progress returns the functions that draw and remove a progress bar.
	Progress func() (draw func(done, total int64), remove func())
}

// Move is one run of a command.
type Move struct {
	Options
	out   *outside
	group *group
}

func (m *Move) load(ctx context.Context) error {
	err := m.group.load(ctx)
	if m.Guarded != nil {
		m.group.Guarded = *m.Guarded
	}
	n := &m.group.notes
	n.Via = cmp.Or(m.Via, n.Via)
	if m.Source != nil {
		n.Login, n.SentinelLogin.Files = m.Source.Login, m.Source.Login.Files
		if m.Source.SentinelLogin.Password != "" {
			n.SentinelLogin = m.Source.SentinelLogin
		}
	}
	return err
}

var errNoMove = errors.New("no move is under way: begin one with diskvctl migrate start URL")

// visit connects to a server of the source, and returns its INFO. The caller must close it.
func (m *Move) visit(ctx context.Context, address string) (*server, info, error) {
	s, err := m.out.dial(ctx, address, m.group.notes.Login)
	if err != nil {
		return nil, nil, err
	}
	var i info
	loaded, err := m.out.poll(ctx, m.Timeout, func() (_ bool, err error) {
		i, err = s.info()
		return i["loading"] != "1", err
	})
	if !loaded {
		s.close()
		return nil, nil, cmp.Or(err, fmt.Errorf("%s is loading its data: repeat the command after that", address))
	}
	return s, i, nil
}

// changedSettings are the settings of the old primary that a move may change.
var changedSettings = []string{"masterauth", "masteruser", "min-replicas-max-lag", "min-replicas-to-write", "replica-read-only", "tls-replication"}

// configure returns the commands that change settings. Redis 6.2 takes only one in each.
func configure(values map[string]string) (commands [][]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		commands = append(commands, []string{"CONFIG", "SET", name, values[name]})
	}
	return commands
}

// asReplica returns the settings with which the old primary follows the group, and refuses writes.
func (m *Move) asReplica() map[string]string {
	own := m.group.notes.Settings
	values := maps.Clone(own)
	values["masteruser"], values["masterauth"] = m.group.notes.replicaLogin()
	values["replica-read-only"] = "yes"
	if _, has := own["tls-replication"]; has && m.Login.TLS {
		values["tls-replication"] = "yes"
	} else if has {
		values["tls-replication"] = "no"
	}
	return values
}

// chooseMember notes the address that the old primary will follow.
func (m *Move) chooseMember(ctx context.Context) error {
	i, err := m.group.info(ctx)
	n := &m.group.notes
	n.Member = cmp.Or(n.Via, i["leader_address"], m.group.members[0])
	if _, _, bad := net.SplitHostPort(n.Member); err == nil && (bad != nil || strings.HasPrefix(n.Member, "unix:")) {
		return fmt.Errorf("Redis cannot follow %s: name a host and a port of the group with --via", n.Member) //nolint:staticcheck // a name
	}
	return err
}

func replicaOf(address string) []string {
	host, port, _ := net.SplitHostPort(address)
	return []string{"REPLICAOF", host, port}
}

var (
	promote     = []string{"REPLICAOF", "NO", "ONE"}
	rewrite     = []string{"CONFIG", "REWRITE"}
	unpause     = []string{"CLIENT", "UNPAUSE"}
	killClients = []string{"CLIENT", "KILL", "TYPE", "normal"}
)

// change runs commands at once, and has the server store the result in its config file.
func (m *Move) change(s *server, commands ...[]string) error {
	replies, err := s.atomically(append(commands, rewrite)...)
	if err == nil {
		err = firstError(s, commands, replies)
	}
	if err == nil && replies[len(commands)].Err() != nil {
		m.warnOfFile(s, replies[len(commands)].Err())
	}
	return err
}

func firstError(s *server, commands [][]string, replies []resp.Value) error {
	for i, words := range commands {
		if err := replies[i].Err(); err != nil {
			return fmt.Errorf("%s refuses %s: %w", s.address, strings.Join(words[:min(len(words), 3)], " "), err)
		}
	}
	return nil
}

func (m *Move) warnOfFile(s *server, cause error) {
	m.Warn("%s cannot rewrite its config file (%v), so a restart gives it the role of its start: change that yourself, or both sides may take writes", s.address, cause)
}

const dialectSetting, modulesSetting = "rdb-dialect", "replica-modules"

// dialect returns the dialect of a server.
func (i info) dialect() (rdb.Dialect, error) {
	return rdb.DialectOf(i["redis_version"], i["valkey_version"])
}

const databasesSetting = "databases"

// surplusDatabases describes databases that only the group has, with the next step. Both are empty without any.
// A replica ignores a SELECT that fails, and applies the next writes to the database before.
func (m *Move) surplusDatabases(ctx context.Context, old *server) (problem, next string, _ error) {
	settings, err := old.settings(databasesSetting)
	if err != nil {
		return "", "", err
	}
	own, err := m.group.ask(ctx, "CONFIG", "GET", databasesSetting)
	there, here := info(settings).number(databasesSetting), fieldsOf(own).number(databasesSetting)
	if err != nil || there == 0 || here <= there {
		return "", "", err
	}
	problem = fmt.Sprintf("the group has %d databases and %s only %d, so keys could reach a wrong one there", here, old.address, there)
	return problem, fmt.Sprint("run diskvctl option set databases ", there), nil
}

func (m *Move) requireDatabases(ctx context.Context, old *server) error {
	problem, next, err := m.surplusDatabases(ctx, old)
	if problem != "" {
		return fmt.Errorf("%s: %s, and repeat the command", problem, next)
	}
	return err
}

// setDialect tells the group what the server can load. Its handshake does not show that.
func (m *Move) setDialect(ctx context.Context, s *server, i info) error {
	dialect, err := i.dialect()
	if err != nil {
		return err
	}
	modules, err := s.ask("INFO", "modules")
	if err == nil {
		_, err = m.group.ask(ctx, "CONFIG", "SET", dialectSetting, dialect.String(), modulesSetting, sharedModules(string(modules.Str)))
	}
	return err
}

// sharedModules returns the modules in the text of INFO that diskv has too. Valkey's json takes the same documents.
func sharedModules(text string) string {
	var names []string
	text = strings.ReplaceAll(text, "module:name=json,", "module:name=ReJSON,")
	for _, m := range datatype.Modules {
		if strings.Contains(text, "module:name="+m.Name+",") {
			names = append(names, m.Name)
		}
	}
	return strings.Join(names, " ")
}

// release ends a switch that has failed, or a way back: Redis is the primary, and gets all its settings again.
// The run must have logged an edit in the phase Undoing or Restoring since it has connected to old.
func (m *Move) release(ctx context.Context, old *server, all survey) error {
	g := m.group
	commands := append(configure(g.notes.Settings), unpause)
	i, err := old.info()
	if err != nil {
		return err
	}
	if replaced := g.Source != old.address; g.leads(i) || replaced && i.isPrimary() {
		if err := all.agree(g.Source); err != nil {
			return err
		}
		role := promote
		if replaced { // by its Sentinels
			role = replicaOf(g.Source)
		}
		commands = append(commands, role)
	}
	if err := m.change(old, commands...); err != nil {
		return err
	}
	if g.Phase == switchover.Restoring {
		_, _ = g.ask(ctx, killClients...) // as Sentinel does, for applications that hear no +switch-master
	}
	m.Say("%s has its own settings again, and %s takes writes", old.address, g.Source)
	if err := m.resume(ctx, all, true); err != nil {
		return err
	}
	return m.conclude(ctx)
}

// conclude leaves the phase Undoing or Restoring.
func (m *Move) conclude(ctx context.Context) error {
	g := m.group
	if _, err := g.ask(ctx, "CONFIG", "SET", dialectSetting, g.notes.Dialect, modulesSetting, g.notes.Modules); err != nil {
		return err
	}
	if err := m.revokeLogin(ctx); err != nil {
		return err
	}
	n := &g.notes
	n.Server = ""
	n.Run = ""
	n.Settings = nil
	n.Member = ""
	n.Dialect = ""
	n.Modules = ""
	if g.Phase == switchover.Restoring {
		return g.enter(ctx, switchover.Returned)
	}
	return g.enter(ctx, switchover.Following)
}

// abandon is [Move.release] for an old primary that does not answer. Its Sentinels may replace it. Until they have, or the
// operator gives it up, the phase stays, because it may return as a replica of the group.
func (m *Move) abandon(ctx context.Context, cause error, givenUp bool) error {
	g := m.group
	phase := g.Phase
	if phase == switchover.Switching {
		phase = switchover.Undoing
	}
	if err := g.enter(ctx, phase); err != nil {
		return err
	}
	all := g.sentinels().survey(ctx, m.out)
	defer all.close()
	if err := m.resume(ctx, all, false); err != nil {
		return err
	}
	switch {
	case givenUp || g.Source != g.notes.Server:
		m.Warn("%v, and may still have the settings of a replica of diskv: check its replicaof, %s", cause, strings.Join(changedSettings, ", "))
		return m.conclude(ctx)
	case len(all) > 0:
		return fmt.Errorf("%w: repeat the command when it is back, or its Sentinels have promoted a replica", cause)
	}
	return fmt.Errorf("%w: repeat the command when it is back, or name its successor with diskvctl migrate start", cause)
}
