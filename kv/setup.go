package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/program"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/work"
)

// Clients must meet the same users and settings wherever their keys go, or a deleted user would keep working
// at all groups but one. So a group without shards copies the setup of the groups from which it gets its first
// ones. Later edits travel through the ledger of package setup. The users and settings from before the group
// began to share them have no entry there. They stay, also where groups differ, until an edit.

// groupSetup holds the users and the settings of a group.
type groupSetup struct {
	users    *acl.Users
	settings command.Settings
	ledger   setup.Ledger // of the edits that the groups of a cluster share
}

func newGroupSetup() groupSetup { return groupSetup{users: acl.New(), settings: initialSettings()} }

// changed reports whether a setting differs from its initial value.
func (g *groupSetup) changed(each *GroupSetting) bool {
	return *each.field(&g.settings) != each.initial
}

// turnOnReplicatePublish gives an older group the default of new ones. A plain group cannot tell a chosen no from its former default.
// The ledger of a cluster can. Its entry must stay, because groups rise at different moments, and learn of an edit before or after that.
func (g *groupSetup) turnOnReplicatePublish() {
	if _, chosen := g.ledger.Find(setup.Setting, "replicate-publish"); !chosen {
		g.settings.ReplicatePublish = 1
	}
}

// appendSettings appends the changed settings, each as name u32 + bytes, text of the value u32 + bytes.
func (g *groupSetup) appendSettings(dst []byte) (_ []byte, count uint32) {
	for _, each := range GroupSettings {
		if g.changed(each) {
			dst = wire.AppendBytes(wire.AppendBytes(dst, []byte(each.Name)), []byte(each.Format(*each.field(&g.settings))))
			count++
		}
	}
	return dst, count
}

// writeUsers adds the record of the users to an image, unless nobody has edited them.
func (g *groupSetup) writeUsers(w *image.Writer) {
	if g.users.Version != 0 {
		w.Record(image.Users, g.users.Append)
	}
}

func (g *groupSetup) readUsers(in *wire.Reader, count uint32) {
	expect(in, g.users.Version == 0)
	g.users = acl.Decode(in)
	if count != 0 || g.users.Version == 0 {
		in.Fail(image.ErrEntry)
	}
}

// writeSettings adds the record of the changed settings, if there are any.
func (g *groupSetup) writeSettings(w *image.Writer) {
	if changed, count := g.appendSettings(nil); count > 0 {
		w.Begin(image.Settings)
		w.Buf, w.Count = append(w.Buf, changed...), count
		w.Flush()
	}
}

func (g *groupSetup) readSettings(in *wire.Reader, count uint32, level release.Level) {
	expect(in, g.settings == initialSettings())
	for ; count > 0 && in.Err() == nil; count-- {
		if _, refusal := setSetting(&g.settings, level, in.Bytes(maxSettingText), in.Bytes(maxSettingText)); refusal != "" {
			in.Fail(image.ErrEntry)
		}
	}
}

// encode returns the setup for a new group:
//
//	users     see [acl.Users.Append]
//	settings  u32 times: see appendSettings
func (g *groupSetup) encode() []byte {
	changed, count := g.appendSettings(nil)
	return append(binary.LittleEndian.AppendUint32(g.users.Append(nil), count), changed...)
}

// afterCopy returns the users and settings after a copy. The group's own users stay (see
// [acl.Users.Inherit]), and so do the settings that it has changed, and all that its ledger has. Its flag --forward does not.
func (g *groupSetup) afterCopy(encoded []byte, level release.Level) (*acl.Users, command.Settings, error) {
	in := wire.NewReader(encoded)
	users, theirs := acl.Decode(in), initialSettings()
	if slices.ContainsFunc(users.All(), func(u *acl.User) bool { return !userFits(u, level) }) {
		in.Fail(wire.ErrBadValue)
	}
	for range in.Count(4 + 4) {
		name, text := in.Bytes(maxSettingText), in.Bytes(maxSettingText)
		known := slices.ContainsFunc(GroupSettings, func(each *GroupSetting) bool { return each.Name == string(name) && each.level <= level })
		if _, refusal := setSetting(&theirs, level, name, text); known && refusal != "" {
			in.Fail(image.ErrEntry)
		}
	}
	if err := in.Close(); err != nil {
		return nil, command.Settings{}, fmt.Errorf("they are malformed: %w", err)
	}
	settings := g.settings
	for _, each := range GroupSettings {
		_, entered := g.ledger.Find(setup.Setting, each.Name)
		field := each.field(&settings)
		yields := each.isUnchosen(*field) || each.Name == scopeSetting && level >= release.ClusterForward
		if yields && field != &settings.StandaloneReplies && !entered {
			*field = *each.field(&theirs)
		}
	}
	users, left := g.users.Inherit(yieldToLedger(&g.ledger, users, g.users))
	if left > 0 {
		return nil, command.Settings{}, fmt.Errorf("this group has no room for %d of its users: delete some with ACL DELUSER", left)
	}
	return users, settings, nil
}

// merge applies valid changes of another group to the users and the ledger. It returns the new settings.
func (g *groupSetup) merge(changes []setup.Change, level release.Level) command.Settings {
	settings := g.settings
	var deleted []string
	var changed []*acl.User
	for _, c := range changes {
		switch own, _ := g.ledger.Find(c.Kind, c.Name); {
		case c.Kind == setup.Setting && c.Name == channelsSetting:
			g.users = g.users.WithAllChannels(c.Value == channelsText(true))
		case c.Kind == setup.Setting:
			setSetting(&settings, level, []byte(c.Name), []byte(c.Value))
		case c.Deletes():
			deleted = append(deleted, c.Name)
		case c.Deleted > own.Date: // the group has missed the deletion, which ends the connections of the old user
			deleted = append(deleted, c.Name)
			fallthrough
		default:
			changed = append(changed, acl.Defined(c.Name, c.Value))
		}
	}
	if len(deleted)+len(changed) > 0 {
		g.users = g.users.Adopt(deleted, changed)
	}
	g.ledger.Add(changes)
	return settings
}

// foundingEdits returns the edits that make the users and settings of the first group those of its new
// cluster. An open default user is left out, so that it opens no group with a password.
func (g *groupSetup) foundingEdits() []setup.Edit {
	edits := settingEdits(&g.settings, g.changed)
	if g.users.AllChannels {
		edits = append(edits, setup.Edit{Kind: setup.Setting, Name: channelsSetting, Value: channelsText(true)})
	}
	for _, u := range g.users.All() {
		if u.Name != acl.Default || !g.users.Open() {
			edits = append(edits, setup.Edit{Kind: setup.User, Name: u.Name, Value: u.Definition()})
		}
	}
	return edits
}

// Setup returns the encoded users and settings of the group. It has hashes of passwords.
func (s *Store) Setup() []byte { return s.setup.encode() }

// TakesSetup reports whether the group copies setups now.
func (s *Store) TakesSetup() bool { return s.has(release.CopiedSetup) && !s.shards.HoldsShards() }

// SetupCommand returns the log command that adds the setup of another group to this one. It
// returns nil if that would change nothing, and an error if the setup is malformed or does not fit.
// The command may be applied late or repeatedly.
func (s *Store) SetupCommand(encoded []byte) ([]byte, error) {
	if !s.TakesSetup() {
		return nil, nil
	}
	users, settings, err := s.setup.afterCopy(encoded, s.level)
	if err != nil || users == s.setup.users && settings == s.setup.settings {
		return nil, err
	}
	return sharding.AppendPayload(nil, sharding.KindSetup, encoded), nil
}

// copySetup executes the result of [Store.SetupCommand].
func (s *Store) copySetup(encoded []byte) (refusal string) {
	s.work += work.Hash * int64(len(encoded))
	if s.TakesSetup() {
		users, settings, err := s.setup.afterCopy(encoded, s.level)
		if err != nil {
			return "ERR the users and settings of another group were not copied: " + err.Error()
		}
		s.setup.users, s.setup.settings = users, settings
	}
	s.space.AddEffect(s.setup.users.Version<<32 ^ uint64(s.setup.users.Bytes()))
	return ""
}

// mergeSetup applies the changes of another group, all or none.
func (s *Store) mergeSetup(encoded []byte) (refusal string) {
	if !s.SharesSetup() {
		return "ERR this group does not share its users and settings yet"
	}
	s.work += work.Users + work.Hash*int64(len(encoded))
	changes, err := lackingChanges(&s.setup.ledger, encoded, s.level)
	if err != nil {
		return "ERR malformed command in the log: " + err.Error()
	}
	s.replaceSettings(s.setup.merge(changes, s.level))
	s.space.AddEffect(s.setup.ledger.Version()<<32 ^ uint64(crc32.Checksum(encoded, castagnoli)))
	return ""
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// channelsSetting is the name under which a ledger has [acl.Users.AllChannels].
const channelsSetting = "acl-pubsub-default"

// maxUnknownDeletions bounds the entries of one DELUSER for users that the group does not have. It
// belongs to the log format.
const maxUnknownDeletions = 1024

// SharesSetup reports whether the group has one set of users and settings with the other groups of its cluster.
func (s *Store) SharesSetup() bool { return s.shards.Config() != nil && s.has(release.SharedSetup) }

// SetupVersion is like [Store.ProgramsVersion] for users and settings.
func (s *Store) SetupVersion() uint64 { return s.setup.ledger.Version() }

// SetupAfter is like [Store.ProgramsAfter] for users and settings. The changes have hashes of passwords.
func (s *Store) SetupAfter(version uint64) (changes ProgramChanges) {
	changes.Encoded, changes.Last, changes.More = s.setup.ledger.After(version, program.MaxChangesBytes)
	return changes
}

// MergeSetupCommand is like [Store.MergeCommand] for users and settings.
func (s *Store) MergeSetupCommand(encoded []byte) ([]byte, error) {
	changes, err := lackingChanges(&s.setup.ledger, encoded, s.level)
	if len(changes) == 0 {
		return nil, err
	}
	var lacking []byte
	for i := range changes {
		lacking = changes[i].Append(lacking)
	}
	return sharding.AppendPayload(nil, sharding.KindSetupChanges, lacking), nil
}

// lackingChanges decodes the changes that a ledger lacks. A ledger sends each name once.
func lackingChanges(l *setup.Ledger, encoded []byte, level release.Level) (changes []setup.Change, _ error) {
	seen := make(map[setup.Change]bool)
	for in := wire.NewReader(encoded); in.Len() > 0; {
		c := setup.ReadChange(in)
		name, lacks := setup.Change{Kind: c.Kind, Name: c.Name}, l.Lacks(&c)
		if seen[name] || lacks && !validChange(&c, level) {
			in.Fail(image.ErrEntry)
		}
		if in.Err() != nil {
			return nil, fmt.Errorf("changes of users and settings: %w", in.Err())
		}
		seen[name] = true
		if lacks {
			changes = append(changes, c)
		}
	}
	return changes, nil
}

// validChange reports whether a store of a level can apply a change.
func validChange(c *setup.Change, level release.Level) bool {
	switch {
	case c.Deletes():
		return acl.ValidName(c.Name) && c.Name != acl.Default
	case c.Kind == setup.User:
		u := acl.Defined(c.Name, c.Value)
		return u != nil && userFits(u, level)
	case c.Name == channelsSetting:
		return c.Value == channelsText(true) || c.Value == channelsText(false)
	}
	_, refusal := setSetting(new(command.Settings), max(level, release.SharedSetup), []byte(c.Name), []byte(c.Value))
	return refusal == "" && groupSettingNamed(c.Name).Shared()
}

func channelsText(all bool) string {
	if all {
		return "allchannels"
	}
	return "resetchannels"
}

// shareEdits enters the edits of the present command into the ledger.
func (s *Store) shareEdits(edits []setup.Edit) {
	if s.SharesSetup() && len(edits) > 0 {
		s.work += work.Again * int64(s.setup.ledger.Len()+len(edits))
		s.setup.ledger.Record(s.shards.Group(), command.AddSaturated(s.now(), s.wallOffset), edits)
	}
}

// userEdits returns the edits for a successful DISKV.ACL with these arguments. They name a user even if it
// has not changed, because another group may have it in another form. The first password stays in its
// group: a new group must not replace the password of the cluster with an old one from a file.
func userEdits(before, after *acl.Users, args [][]byte) (edits []setup.Edit) {
	add := func(name string, revokes bool) {
		edits = append(edits, setup.Edit{Kind: setup.User, Name: name, Value: after.Named(name).Definition(), Creates: before.Named(name) == nil, Revokes: revokes})
	}
	switch {
	case command.Is(args[0], "CHANNELS"):
		return []setup.Edit{{Kind: setup.Setting, Name: channelsSetting, Value: channelsText(after.AllChannels)}}
	case command.Is(args[0], "SETUSER"):
		add(string(args[1]), !acl.OnlyGrants(args[2:]))
		return edits
	case command.Is(args[0], "LOAD"):
		// A file without the default user leaves it alone, and another group may have a newer password.
		definesDefault := slices.ContainsFunc(args[1:], func(d []byte) bool {
			name, _, _ := bytes.Cut(d, []byte(" "))
			return string(name) == acl.Default
		})
		for _, u := range after.All() {
			if u.Name != acl.Default || definesDefault {
				add(u.Name, true)
			}
		}
	case command.Is(args[0], "DELUSER"):
		for _, name := range args[1:] {
			if len(edits) < maxUnknownDeletions && len(name) <= acl.MaxName && acl.ValidName(string(name)) && before.Named(string(name)) == nil {
				add(string(name), true)
			}
		}
	}
	for _, u := range before.All() {
		if after.Named(u.Name) == nil {
			add(u.Name, true)
		}
	}
	return edits
}

// settingEdits returns the edits for the shared ones among some settings.
func settingEdits(all *command.Settings, named func(*GroupSetting) bool) (edits []setup.Edit) {
	for _, g := range GroupSettings {
		if g.Shared() && named(g) {
			edits = append(edits, setup.Edit{Kind: setup.Setting, Name: g.Name, Value: g.Format(*g.field(all))})
		}
	}
	return edits
}

// yieldToLedger returns the users of another group's setup without those that have an entry in a ledger.
// That group may not have learned the entries yet. own are the users of the ledger's group.
func yieldToLedger(l *setup.Ledger, theirs, own *acl.Users) *acl.Users {
	var entered []string
	for _, u := range theirs.All() {
		if _, ok := l.Find(setup.User, u.Name); ok {
			entered = append(entered, u.Name)
		}
	}
	var kept []*acl.User
	if slices.Contains(entered, acl.Default) {
		kept = append(kept, own.Get(""))
	}
	theirs = theirs.Adopt(entered, kept)
	if _, ok := l.Find(setup.Setting, channelsSetting); ok {
		theirs = theirs.WithAllChannels(own.AllChannels)
	}
	return theirs
}
