package setup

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
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Clients must meet the same users and settings wherever their keys go, or a deleted user would keep working
// at all groups but one. So a group without shards copies the setup of the groups from which it gets its first
// ones. Later edits travel through the [Ledger]. The users and settings from before the group
// began to share them have no entry there. They stay, also where groups differ, until an edit.

// Group holds the users and the settings of a group. An assignment copies it.
type Group struct {
	Users    *acl.Users
	Settings command.Settings
	Ledger   Ledger // of the edits that the groups of a cluster share
}

// Facts describe the present slot.
type Facts struct {
	Level  release.Level
	Shares bool // the group has one set of users and settings with the other groups of its cluster
	Group  shard.GroupID
	Date   int64 // ms
}

// NewGroup returns the users and the settings of an empty log.
func NewGroup() Group { return Group{Users: acl.New(), Settings: initialSettings()} }

// changed reports whether a setting differs from its initial value.
func (g *Group) changed(each *GroupSetting) bool {
	return *each.field(&g.Settings) != each.initial
}

// TurnOnReplicatePublish gives an older group the default of new ones. A plain group cannot tell a chosen no from its former default.
// The ledger of a cluster can. Its entry must stay, because groups rise at different moments, and learn of an edit before or after that.
func (g *Group) TurnOnReplicatePublish() {
	if _, chosen := g.Ledger.Find(Setting, "replicate-publish"); !chosen {
		g.Settings.ReplicatePublish = 1
	}
}

// appendSettings appends the changed settings, each as name u32 + bytes, text of the value u32 + bytes.
func (g *Group) appendSettings(dst []byte) (_ []byte, count uint32) {
	for _, each := range GroupSettings {
		if g.changed(each) {
			dst = wire.AppendBytes(wire.AppendBytes(dst, []byte(each.Name)), []byte(each.Format(*each.field(&g.Settings))))
			count++
		}
	}
	return dst, count
}

// WriteUsers adds the record of the users to an image, unless nobody has edited them.
func (g *Group) WriteUsers(w *image.Writer) {
	if g.Users.Version != 0 {
		w.Record(image.Users, g.Users.Append)
	}
}

// ReadUsers reads that record.
func (g *Group) ReadUsers(in *wire.Reader, count uint32) {
	if g.Users.Version != 0 {
		in.Fail(image.ErrOrder)
	}
	g.Users = acl.Decode(in)
	if count != 0 || g.Users.Version == 0 {
		in.Fail(image.ErrEntry)
	}
}

// WriteSettings adds the record of the changed settings, if there are any.
func (g *Group) WriteSettings(w *image.Writer) {
	if changed, count := g.appendSettings(nil); count > 0 {
		w.Begin(image.Settings)
		w.Buf, w.Count = append(w.Buf, changed...), count
		w.Flush()
	}
}

// ReadSettings reads that record.
func (g *Group) ReadSettings(in *wire.Reader, count uint32, level release.Level) {
	if g.Settings != initialSettings() {
		in.Fail(image.ErrOrder)
	}
	for ; count > 0 && in.Err() == nil; count-- {
		if _, refusal := setSetting(&g.Settings, level, in.Bytes(maxSettingText), in.Bytes(maxSettingText)); refusal != "" {
			in.Fail(image.ErrEntry)
		}
	}
}

// ReadLedger reads a record of the ledger.
func (g *Group) ReadLedger(in *wire.Reader, count uint32, level release.Level) {
	g.Ledger.ReadRecord(in, count, func(c *Change) bool { return validChange(c, level) })
}

// Encode returns the setup for a new group:
//
//	users     see [acl.Users.Append]
//	settings  u32 times: see appendSettings
func (g *Group) Encode() []byte {
	changed, count := g.appendSettings(nil)
	return append(binary.LittleEndian.AppendUint32(g.Users.Append(nil), count), changed...)
}

// AfterCopy returns the users and settings after a copy. The group's own users stay (see
// [acl.Users.Inherit]), and so do the settings that it has changed, and all that its ledger has. Its flag --forward does not.
func (g *Group) AfterCopy(encoded []byte, level release.Level) (*acl.Users, command.Settings, error) {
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
	settings := g.Settings
	for _, each := range GroupSettings {
		_, entered := g.Ledger.Find(Setting, each.Name)
		field := each.field(&settings)
		yields := each.isUnchosen(*field) || each.Name == ScopeSetting && level >= release.ClusterForward
		if yields && field != &settings.StandaloneReplies && !entered {
			*field = *each.field(&theirs)
		}
	}
	users, left := g.Users.Inherit(yieldToLedger(&g.Ledger, users, g.Users))
	if left > 0 {
		return nil, command.Settings{}, fmt.Errorf("this group has no room for %d of its users: delete some with ACL DELUSER", left)
	}
	return users, settings, nil
}

// Merge applies the changes of another group to the users and the ledger, all or none. It returns the new settings,
// which the caller installs, and the effect for the digest.
func (g *Group) Merge(encoded []byte, level release.Level) (_ command.Settings, effect uint64, _ error) {
	changes, err := lackingChanges(&g.Ledger, encoded, level)
	if err != nil {
		return command.Settings{}, 0, err
	}
	settings := g.Settings
	var deleted []string
	var changed []*acl.User
	for _, c := range changes {
		switch own, _ := g.Ledger.Find(c.Kind, c.Name); {
		case c.Kind == Setting && c.Name == channelsSetting:
			g.Users = g.Users.WithAllChannels(c.Value == channelsText(true))
		case c.Kind == Setting:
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
		g.Users = g.Users.Adopt(deleted, changed)
	}
	g.Ledger.Add(changes)
	return settings, g.Ledger.Version()<<32 ^ uint64(crc32.Checksum(encoded, castagnoli)), nil
}

// Lacking returns those of the encoded changes of another group that this one lacks, or nil.
func (g *Group) Lacking(encoded []byte, level release.Level) (lacking []byte, _ error) {
	changes, err := lackingChanges(&g.Ledger, encoded, level)
	for i := range changes {
		lacking = changes[i].Append(lacking)
	}
	return lacking, err
}

// share enters edits into the ledger, if the group shares its setup. It returns the work for that.
func (g *Group) share(edits []Edit, at Facts) (cost int64) {
	if !at.Shares || len(edits) == 0 {
		return 0
	}
	cost = work.Again * int64(g.Ledger.Len()+len(edits))
	g.Ledger.Record(at.Group, at.Date, edits)
	return cost
}

// ShareScope enters keyspace-scope into the ledger, unless that has it. The entry has the earliest date: it must not undo
// an operator's change that this group has yet to learn.
func (g *Group) ShareScope(group shard.GroupID) {
	if _, entered := g.Ledger.Find(Setting, ScopeSetting); entered {
		return
	}
	scope := groupSettingNamed(ScopeSetting).Format(g.Settings.KeyspaceScope)
	g.Ledger.Add([]Change{{Kind: Setting, Name: ScopeSetting, Value: scope, Date: 1, Group: group}})
}

// FoundCluster makes the users and settings of the first group those of its new cluster, and returns the work for that.
// An open default user is left out, so that it opens no group with a password.
func (g *Group) FoundCluster(at Facts) (cost int64) {
	edits := settingEdits(&g.Settings, g.changed)
	if g.Users.AllChannels {
		edits = append(edits, Edit{Kind: Setting, Name: channelsSetting, Value: channelsText(true)})
	}
	for _, u := range g.Users.All() {
		if u.Name != acl.Default || !g.Users.Open() {
			edits = append(edits, Edit{Kind: User, Name: u.Name, Value: u.Definition()})
		}
	}
	return g.share(edits, at)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// channelsSetting is the name under which a ledger has [acl.Users.AllChannels].
const channelsSetting = "acl-pubsub-default"

// maxUnknownDeletions bounds the entries of one DELUSER for users that the group does not have. It
// belongs to the log format.
const maxUnknownDeletions = 1024

// lackingChanges decodes the changes that a ledger lacks. A ledger sends each name once.
func lackingChanges(l *Ledger, encoded []byte, level release.Level) (changes []Change, _ error) {
	seen := make(map[Change]bool)
	for in := wire.NewReader(encoded); in.Len() > 0; {
		c := ReadChange(in)
		name, lacks := Change{Kind: c.Kind, Name: c.Name}, l.Lacks(&c)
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
func validChange(c *Change, level release.Level) bool {
	switch {
	case c.Deletes():
		return acl.ValidName(c.Name) && c.Name != acl.Default
	case c.Kind == User:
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

// userEdits returns the edits for a successful DISKV.ACL with these arguments. They name a user even if it
// has not changed, because another group may have it in another form. The first password stays in its
// group: a new group must not replace the password of the cluster with an old one from a file.
func userEdits(before, after *acl.Users, args [][]byte) (edits []Edit) {
	add := func(name string, revokes bool) {
		edits = append(edits, Edit{Kind: User, Name: name, Value: after.Named(name).Definition(), Creates: before.Named(name) == nil, Revokes: revokes})
	}
	switch {
	case command.Is(args[0], "CHANNELS"):
		return []Edit{{Kind: Setting, Name: channelsSetting, Value: channelsText(after.AllChannels)}}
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
func settingEdits(all *command.Settings, named func(*GroupSetting) bool) (edits []Edit) {
	for _, g := range GroupSettings {
		if g.Shared() && named(g) {
			edits = append(edits, Edit{Kind: Setting, Name: g.Name, Value: g.Format(*g.field(all))})
		}
	}
	return edits
}

// yieldToLedger returns the users of another group's setup without those that have an entry in a ledger.
// That group may not have learned the entries yet. own are the users of the ledger's group.
func yieldToLedger(l *Ledger, theirs, own *acl.Users) *acl.Users {
	var entered []string
	for _, u := range theirs.All() {
		if _, ok := l.Find(User, u.Name); ok {
			entered = append(entered, u.Name)
		}
	}
	var kept []*acl.User
	if slices.Contains(entered, acl.Default) {
		kept = append(kept, own.Get(""))
	}
	theirs = theirs.Adopt(entered, kept)
	if _, ok := l.Find(Setting, channelsSetting); ok {
		theirs = theirs.WithAllChannels(own.AllChannels)
	}
	return theirs
}

// runsAlone has the flags of a command that no transaction or script contains.
const runsAlone = command.Write | command.NoData | command.Admin | command.NoScript | command.NoMulti

// Commands are the commands that change users and settings.
var Commands = command.Group("server", []command.Entry{
	{Name: "diskv.acl", Arity: -3, Flags: runsAlone | command.ArityOnly, Run: editUsers,
		Syntax: "edit arg...",
		Since:  "0.1.0", Complexity: "O(N) where N is the number of users.", Summary: "Change the users of the group; only members send it"},
	{Name: "diskv.settings", Arity: -3, Flags: runsAlone, Run: changeSettings,
		Syntax: "(name value)...", Since: "0.1.0", Complexity: "O(1)", Summary: "Change settings of the group"},
})

// Env is what these commands need of [command.Call.Env].
type Env interface {
	// Setup returns the users and the settings of the group.
	Setup() (*Group, Facts)
	// ChangeSettings replaces the settings, unless the present state rules the new ones out.
	ChangeSettings(next command.Settings) (refusal string)
	// AddWork counts work that no budget has paid for.
	AddWork(work int64)
}

func envOf(c *command.Call) Env { return c.Env.(Env) }
