package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/switchover"
	"diskv/internal/wire"
)

// notes is what the group keeps for later runs, as JSON. A run stores them before it changes what they describe.
type notes struct {
	Login         Login `json:"login"`
	SentinelLogin Login `json:"sentinel_login"`

	Server     string            `json:"server,omitempty"`     // whose settings a switch has changed
	Run        string            `json:"run,omitempty"`        // its run_id when it last changed its role
	Settings   map[string]string `json:"settings,omitempty"`   // its own values
	Quorums    map[string]string `json:"quorums,omitempty"`    // the own values of the Sentinels, by address
	Priorities map[string]string `json:"priorities,omitempty"` // the own replica-priority of the old replicas, by address
	Member     string            `json:"member,omitempty"`     // under which it follows the group
	Dialect    string            `json:"dialect,omitempty"`    // the group's own rdb-dialect
	Modules    string            `json:"modules,omitempty"`    // and its own replica-modules
	Via        string            `json:"via,omitempty"`        // the operator's choice for Member

	ReplicaPassword string `json:"replica_password,omitempty"` // of replicaUser
}

// group is the diskv group, with the state of its move as this run has last seen or set it.
type group struct {
	out     *outside
	members []string // the one that answered last comes first

	switchover.State
	notes notes
}

// memberPatience is the time after which another member gets a question.
const memberPatience = 3 * time.Second

// ask asks one member after the other until the timeout. So a command must be harmless if it runs twice.
func (g *group) ask(ctx context.Context, words ...string) (v resp.Value, err error) {
	for end := g.out.now() + g.out.timeout; ; g.members = append(g.members[1:], g.members[0]) {
		v, err = g.askOne(ctx, g.members[0], words...)
		if reply, refused := errors.AsType[resp.ErrorReply](err); err == nil || refused && !isPassing(reply) {
			return v, err
		}
		givesUp := g.out.now() > end
		if !givesUp {
			givesUp = g.out.sleep(ctx, 20*time.Millisecond) != nil
		}
		if givesUp {
			return v, fmt.Errorf("the group does not answer: %w; see diskvctl status, and repeat the command", err)
		}
	}
}

func (g *group) askOne(ctx context.Context, member string, words ...string) (resp.Value, error) {
	r := g.out.do(request{kind: askMember, ctx: ctx, limit: memberPatience, address: member, commands: [][]string{words}})
	if r.err != nil {
		return resp.Value{}, r.err
	}
	return r.replies[0], nil
}

// refusal returns the reason why a member gives the old primary no data, or nothing. A balancer may lead it to any member.
func (g *group) refusal(ctx context.Context) string {
	for _, member := range g.members {
		v, _ := g.askOne(ctx, member, "INFO", "replication") // a silent member refuses nobody
		if reason := resp.InfoFields(v.Str)["feed_refusal"]; reason != "" {
			return reason
		}
	}
	return ""
}

// isPassing reports whether another member may answer after an error.
func isPassing(reply resp.ErrorReply) bool {
	return verdict.OfOneMember.Has(string(reply)) || reply.Code() == "BUSY"
}

// info returns the INFO of a member that has a leader, and makes the leader the next one to be asked.
func (g *group) info(ctx context.Context) (info, error) {
	v, err := g.ask(ctx, "INFO", "replication", "diskv")
	fields := info(resp.InfoFields(v.Str))
	if i := slices.Index(g.members, fields["leader_address"]); i > 0 {
		g.members[0], g.members[i] = g.members[i], g.members[0]
	} else if err == nil && fields["leader_address"] == "" {
		g.members = append(g.members[1:], g.members[0])
	}
	return fields, err
}

// load reads the state. A member may lag, so only an edit proves that it is the present one.
func (g *group) load(ctx context.Context) error {
	if g.members == nil {
		r := g.out.do(request{kind: listMembers, ctx: ctx, limit: g.out.timeout})
		if len(r.members) == 0 {
			return errors.Join(errors.New("the group has named no members: see diskvctl status"), r.err)
		}
		g.members = r.members
	}
	v, err := g.ask(ctx, "DISKV.MIGRATE")
	if err != nil {
		return err
	}
	in := wire.NewReader(v.Str)
	g.State, g.notes = switchover.ReadState(in), notes{}
	err = in.Close()
	if err == nil && g.Notes != "" {
		err = json.Unmarshal([]byte(g.Notes), &g.notes)
	}
	if err != nil {
		return fmt.Errorf("this diskvctl cannot read the state of the move: %w; use that of the group's release", err)
	}
	return nil
}

// errMismatch means that the roles were not swapped, because the positions differ. Another attempt may succeed.
var errMismatch = errors.New("the positions of both sides differ")

// record logs an edit with the present notes. It fails if anybody else has logged one since this run has seen the state.
func (g *group) record(ctx context.Context, e switchover.Edit) error {
	text, err := json.Marshal(g.notes)
	if err != nil {
		return err
	}
	e.Version, e.Notes = g.Version, string(text)
	e.Guarded = g.Guarded
	_, err = g.ask(ctx, "DISKV.MIGRATE", string(e.Append(nil)))
	switch reply, _ := errors.AsType[resp.ErrorReply](err); {
	case err == nil:
		g.Version, g.Phase = e.Version+1, e.Phase
		return nil
	case reply.Code() == switchover.CodeMismatch:
		return fmt.Errorf("%w: %s", errMismatch, strings.TrimPrefix(string(reply), reply.Code()+" "))
	case reply.Code() != switchover.CodeOutdated:
		return err
	}
	now := group{out: g.out, members: g.members}
	if err := now.load(ctx); err != nil {
		return err
	}
	if now.Version != e.Version+1 || now.Phase != e.Phase || now.Notes != e.Notes {
		return fmt.Errorf("%w, and is in the phase %v: see diskvctl migrate status", errOvertaken, now.Phase)
	}
	g.State = now.State // the edit had been executed, and its reply was lost
	return nil
}

var errOvertaken = errors.New("the move has changed meanwhile")

// enter logs a phase.
func (g *group) enter(ctx context.Context, p switchover.Phase) error {
	e := switchover.Edit{Phase: p}
	if p == switchover.Switching {
		e.Source = g.Source
	}
	return g.record(ctx, e)
}

// sentinels returns the way to the Sentinels of the source.
func (g *group) sentinels() Sentinels {
	return Sentinels{g.Sentinels.Master, g.Sentinels.List(), g.notes.SentinelLogin}
}

// leads reports whether a server is a replica of the group.
func (g *group) leads(i info) bool {
	return !i.isPrimary() && (i.primary() == g.notes.Member || slices.Contains(g.members, i.primary()))
}
