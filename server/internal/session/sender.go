package session

import (
	"bytes"
	"strconv"

	"diskv/internal/redis/acl"
	"diskv/internal/state/clienttag"
	"diskv/kv"
	"diskv/server/route"
)

// Sender is the user on whose behalf a command runs. The state checks the user's rules at
// the slot of the command, because this member's copy of them may be outdated.
type Sender struct {
	user    string // see kv.Command
	born    uint64
	Purpose kv.Purpose
	// Fresh means that no other copy of the forwarded command has run, or will run.
	Fresh bool
	// First means the same for a command with later writes behind it.
	First bool
}

// ByMember is the sender of a command that needs no permission.
var ByMember = Sender{user: kv.Member}

// Sender returns the sender of the client's own commands.
func (s *Session) Sender() Sender {
	if s.realm.Router.View().Sharded() { // the command may go to another group, whose users have other births
		return Sender{user: s.State.User}
	}
	return Sender{user: s.State.User, born: s.State.UserBorn}
}

// StepSender returns the sender of the commands that a handler makes for the client.
func (s *Session) StepSender() Sender {
	if s.purpose == 0 || s.login.member {
		return ByMember
	}
	by := s.Sender()
	by.Purpose = s.purpose
	if s.purpose != kv.ForMigrate { // the other steps stay in this group
		by.born = s.State.UserBorn
	}
	return by
}

// CutSender removes the prefixes with which a member names the sender of a forwarded command.
// It makes their client that of the session, until the next command.
func (s *Session) CutSender(args [][]byte) (by Sender, rest [][]byte) {
	if len(args) > 1 && string(args[0]) == route.Fresh {
		by.Fresh, args = true, args[1:]
	} else if len(args) > 1 && string(args[0]) == route.First {
		by.First, args = true, args[1:]
	}
	var client clienttag.Tag
	if len(args) > 2 && string(args[0]) == route.ByClient {
		client, _ = clienttag.Cut(args[1])
		args = args[2:]
	}
	if !bytes.Equal(client, s.client) {
		s.client = bytes.Clone(client)
	}
	if len(args) > 2 && string(args[0]) == route.AsUser && len(args[1]) <= acl.MaxName {
		by.user, args = string(args[1]), args[2:]
	}
	if len(args) > 3 && string(args[0]) == route.WithRights {
		purpose, err1 := strconv.ParseUint(string(args[1]), 10, 8)
		born, err2 := strconv.ParseUint(string(args[2]), 10, 64)
		if err1 == nil && err2 == nil && kv.Purpose(purpose).IsValid() {
			by.Purpose, by.born, args = kv.Purpose(purpose), born, args[3:]
		}
	}
	return by, args
}

// Sign puts the sender, the client and the owner of the session into a command.
// Pollers call it, so it must not block.
func (s *Session) Sign(p *kv.Prepared, by Sender) {
	cmd := &p.Command
	cmd.User = by.user
	cmd.UserBorn = by.born
	cmd.Purpose = by.Purpose
	cmd.Client = nil
	if p.Write && s.realm.Router.View().LogsClients {
		cmd.Client = s.clientOf(p)
	}
	switch {
	case !cmd.Session.IsValid():
	case p.FromMember && s.Forwarded:
		cmd.Owner = kv.OwnedByMembers
	case cmd.Owner != kv.OwnedByProxy || !s.Relay && !s.Forwarded:
		cmd.Owner = kv.OwnedByUser
	}
}

// clientOf counts a write of the connection, and returns its client for the log.
func (s *Session) clientOf(write *kv.Prepared) clienttag.Tag {
	if s.writesData || s.Forwarded {
		return s.client
	}
	s.writesData = !write.OnlyDeletes()
	if s.writesData {
		return s.client
	}
	if s.deleter == nil {
		s.deleter = s.client.AsDeleter()
	}
	return s.deleter
}

// SetPurpose gives the following steps of a handler the purpose of its command, so that the state
// checks the user's permission.
func (s *Session) SetPurpose(p kv.Purpose) (refusal string) {
	s.purpose = p
	return s.AwaitLogin()
}

// EndPurpose undoes SetPurpose at the end of a handler.
func (s *Session) EndPurpose() { s.purpose = 0 }
