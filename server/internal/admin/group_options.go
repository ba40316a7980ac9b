package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/state/settingdef"
	"diskv/internal/state/switchover"
	"diskv/internal/sys/collector"
	"diskv/internal/sys/envelope"
	"diskv/internal/sys/input"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/inherit"
	"diskv/server/node"
)

// optionCommands implement DISKV.OPTION and DISKV.CHECKARCHIVE.
var optionCommands = []Command{
	{Spec: &kv.Spec{Name: "diskv.option", Arity: 3, Flags: kv.Admin | kv.NoScript | kv.NoMulti, Group: "diskv", Since: "0.3.0", Complexity: "O(1)",
		Syntax: "name value", Summary: "Changes an option that the members of the group share."}, Run: (*Service).setOption},
	{Spec: &kv.Spec{Name: "diskv.checkarchive", Arity: 1, Flags: kv.Admin | kv.NoScript | kv.NoMulti | kv.Stale, Group: "diskv", Since: "0.4.0", Complexity: "O(1)",
		Summary: "Tests whether this member can write the archive of its sharded cluster."}, Run: (*Service).checkArchive},
}

// probePatience limits the leader's test of a new archive.
const probePatience = 4 * time.Second

// setOption implements DISKV.OPTION name value.
func (s *Service) setOption(c Conn, args [][]byte) {
	edit, err := s.parseOption(string(args[1]), string(args[2]))
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	if refusal := c.Confirm(); refusal != "" {
		c.Fail(refusal)
		return
	}
	ofCluster := s.hasClusterForward()
	var reply resp.Value
	switch v := s.Router.View(); {
	case v.Stateless:
		reply = errorValue(release.NotKnownYet)
	case edit.Option == groupopt.Forward && ofCluster:
		reply = s.setClusterForward(c, edit.Value == "yes")
	case v.InCluster() && edit.Option.OfShardmasters():
		reply = s.setAtShardmasters(edit)
	case v.Leading && s.opts.Shardmaster():
		reply = s.setInCluster(edit)
	case v.Leading:
		reply = s.proposeOption(edit)
	case !v.Known || c.FromMember():
		reply = errorValue("TRYAGAIN the group elects a leader")
	default:
		reply = s.Router.QueryLeader(s.optionPatience(), arguments("DISKV.OPTION", edit.Option.String(), edit.Value))
	}
	switch {
	case reply.Kind == 0:
		c.Fail("TRYAGAIN the leader has not confirmed the option")
	case reply.Err() != nil:
		c.Fail(string(reply.Str))
	default:
		c.Await(s.opts.Replica.RequestTimeout, func() bool { return s.Node.Shared().Values[edit.Option] == edit.Value })
		if !c.FromMember() { // each member catches up to answer this, so that its clients can use the option at once
			s.Router.AskSiblings(arguments("CONFIG", "GET", edit.Option.String()))
		}
		replyOK(c)
	}
}

// parseOption reads an option as an operator types it.
func (s *Service) parseOption(name, value string) (groupopt.Edit, error) {
	o, known := groupopt.Find(strings.ToLower(name))
	switch {
	case !known:
		return groupopt.Edit{}, noOption(name)
	case s.opts.Shardmaster() && !o.OfShardmasters():
		return groupopt.Edit{}, fmt.Errorf("%v has no effect on shardmasters: give the address of a member that stores keys", o)
	}
	value = plainOption(settingdef.Named(o.String()).Unit, value)
	wanted := "one word"
	switch o {
	case groupopt.Archive:
		wanted = `an absolute path, s3://BUCKET/PREFIX, or "" for none`
		if value != "" && !input.IsBucket(value) && !strings.HasPrefix(value, "/") {
			return groupopt.Edit{}, fmt.Errorf("%v %.80q: give %s", o, value, wanted)
		}
		value = config.ArchiveLocation(value)
	case groupopt.Retention:
		wanted = "a duration such as 7d, or 0 to keep everything"
	case groupopt.Databases:
		wanted = fmt.Sprint("a number from 1 to ", kv.MaxDatabases)
	case groupopt.Forward, groupopt.SentinelOpen:
		wanted = "yes or no"
	case groupopt.BackupKey:
		wanted = "fewer keys"
		keys, err := envelope.ParsePublicKeys(value)
		if err != nil {
			return groupopt.Edit{}, fmt.Errorf("%v: %w", o, err)
		}
		value = string(keys)
	case groupopt.SentinelName, groupopt.Count:
	}
	if o.Check(value) != nil || strings.ContainsAny(value, "\r\n\x00") {
		return groupopt.Edit{}, fmt.Errorf("%v %.80q: give %s", o, value, wanted)
	}
	return groupopt.Edit{Cause: groupopt.Operator, Option: o, Value: value}, nil
}

// plainOption is [plainIn] for an option, which also takes a switch or a number as its flag does.
func plainOption(unit settingdef.Unit, typed string) string {
	switch {
	case len(typed) > maxText:
	case unit == settingdef.Switch:
		if on, err := input.Bool(typed); err == nil {
			return yesNo(on)
		}
	case unit == settingdef.Count:
		if n, err := input.Integer(typed); err == nil {
			return n.String()
		}
	}
	return plainIn(unit, typed)
}

// noOption returns the error for a name that is no option, with the way to change such a setting.
func noOption(name string) error {
	var remedy string
	switch def := settingdef.Find(strings.ToLower(name)); {
	case def == nil:
		var names []string
		for _, option := range settingdef.Options() {
			names = append(names, option.Name)
		}
		remedy = "give one of " + strings.Join(names, ", ")
	case def.Scope == settingdef.Start:
		remedy = "a member reads it at its start; see docs/settings.md"
	case def.Scope == settingdef.Member:
		remedy = "send CONFIG SET to each member"
	default:
		remedy = "send CONFIG SET to any member"
	}
	return fmt.Errorf("%.64q is no option of a group: %s", name, remedy)
}

// optionRequest receives the outcome of an edit.
type optionRequest chan bool

// Finish implements [node.Request].
func (done optionRequest) Finish(reply replica.Reply) { done <- reply.Outcome == replica.Done }

// proposeOption checks and logs an edit at the leader.
func (s *Service) proposeOption(e groupopt.Edit) resp.Value {
	if e.Option == groupopt.Archive && e.Value != "" {
		ctx, cancel := context.WithTimeout(context.Background(), probePatience)
		defer cancel()
		if err := s.Node.ProbeArchive(ctx, e.Value); err != nil {
			return errorValue("ERR the leader cannot write to that archive, so nothing has changed: " + strings.Join(strings.Fields(err.Error()), " "))
		}
	}
	e.Flag = s.Node.Shared().Flags.Values[e.Option]
	done := make(optionRequest, 1)
	var refusal error
	stopped := s.Node.DoBetweenCommands(func(r *replica.Replica) {
		refusal = checkDatabases(r, e, s.Node.Shared().Databases)
		if refusal == nil {
			r.Propose(done, e.Append(nil))
		}
	})
	if err := errors.Join(stopped, refusal); err != nil {
		return refusalOf(err)
	}
	select {
	case ok := <-done:
		if ok {
			s.Node.Logger().Info("an operator has changed an option of the group", "option", e.Option.String(), "value", e.Value)
			return okValue
		}
	case <-s.Node.Done():
	}
	return resp.Value{}
}

// checkDatabases refuses a number of databases that would hide keys, or that the old primary of a move may lack.
func checkDatabases(r *replica.Replica, e groupopt.Edit, present int) error {
	if e.Option != groupopt.Databases {
		return nil
	}
	count, _ := strconv.Atoi(e.Value)
	if phase := node.StoreOf(r).Switchover().Phase; count > present && (phase == switchover.Switched || phase.Frozen()) {
		return fmt.Errorf("the old primary may have only %d databases, and would put further keys into a wrong one: run diskvctl migrate finish first", present)
	}
	if least := node.LeastDatabases(r); count < least {
		return fmt.Errorf("database %d has keys, which %d databases would hide: move or delete them first", least-1, count)
	}
	return nil
}

// sharedSetting returns the setting of CONFIG GET for an option of the group.
//
//go:noinline
func sharedSetting(o groupopt.Option) setting {
	return setting{name: o.String(), get: func(s *Service) string {
		shared := s.Node.Shared()
		if o == groupopt.Archive && shared.Values[o] == shared.Flags.Values[o] {
			return s.opts.Archive // as the operator has spelled it
		}
		return shared.Values[o]
	}}
}

// infoOptions writes the INFO fields about the options that members share.
func (s *Service) infoOptions(w *strings.Builder, st node.Status) {
	var stored []string
	for o := range groupopt.Count {
		if s.opts.Shardmaster() && !o.OfShardmasters() {
			continue
		}
		name := strings.ReplaceAll(o.String(), "-", "_")
		field(w, "option_"+name, groupopt.Show(st.Shared.Values[o]))
		if slices.Contains(st.Shared.Overridden(), o) {
			field(w, "overridden_"+name, groupopt.Show(st.Shared.Flags.Values[o]))
		}
		if st.Shared.Stored.Has(o) {
			stored = append(stored, o.String())
		}
	}
	if ignored := s.note.ignored.Load().names(s); len(ignored) > 0 {
		field(w, "config_lines_ignored", strings.Join(ignored, " "))
	}
	field(w, "options_stored", strings.Join(stored, " "))
	field(w, "member_max_memory", s.opts.MaxMemoryBytes)
	field(w, "member_max_memory_needed", st.MemoryNeeded)
	if collector.LimitIsTooLow() {
		field(w, "member_max_memory_too_low", 1)
	}
	field(w, "data_room", st.MemoryRoom)
	field(w, "data_cap", st.MemoryCap)
}

// demandFacts returns the names and values by which a new member learns what the group asks of it.
func (s *Service) demandFacts(st *node.Status) []string {
	// A single voter stores its flags at once, so a newcomer need not wait for that.
	prompt := st.Membership.Voters == paxos.Only(st.Identity.Index)
	facts := []string{"level", fmt.Sprint(uint16(max(st.Levels.Group, release.Floor))), "memory-needed", fmt.Sprint(st.MemoryNeeded)}
	for o := range groupopt.Count {
		facts = append(facts, "option-"+o.String(), st.Shared.Values[o])
		if st.Shared.Stored.Has(o) || prompt && st.Shared.Flags.Named.Has(o) {
			facts = append(facts, "stored-"+o.String(), "yes")
		}
	}
	if st.Values.Files > 0 {
		facts = append(facts, "disk-needed", fmt.Sprint(st.Values.FileBytes+st.MinFreeDisk-s.opts.MinFreeBytes))
	}
	var archived paxos.Slot // stays 0 until a newcomer can find the history
	if st.Archive != nil && !st.Archive.Headless {
		archived = st.Archive.Slot
	}
	return append(facts, "archived-slot", fmt.Sprint(archived), "archive-fails", yesNo(st.Archive != nil && st.Archive.Unwritable))
}

// checkArchive implements DISKV.CHECKARCHIVE.
func (s *Service) checkArchive(c Conn, _ [][]byte) {
	if !s.Router.View().Sharded() {
		c.Fail("ERR only a member of a sharded group has a cluster's archive to check")
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), probePatience)
	defer cancel()
	switch err := inherit.New(s.Node, s.Router).Check(ctx); {
	case errors.Is(err, inherit.ErrUnknown):
		c.Fail("TRYAGAIN " + strings.Join(strings.Fields(err.Error()), " "))
	case err != nil:
		c.Fail("ERR " + strings.Join(strings.Fields(err.Error()), " "))
	default:
		replyOK(c)
	}
}
