package admin

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/release"
	"diskv/internal/sys/conf"
	"diskv/internal/sys/input"
	"diskv/kv"
	"diskv/server/config"
)

// File is the checked content of a member's config file and ACL file. The member's own settings
// hold from each start on. Those of the group go through the log when they change (config_shared.go).
type File struct {
	opts  *config.Options
	known acl.Catalog

	own    []assignment        // in order
	values map[*setting]string // the last value of each setting, in its plain form
	inert  []string            // names without effect, each once
	users  []conf.Directive
	shared []entry

	removed   []string // commands, by rename-command
	inScripts []string // those among them that scripts keep
}

type assignment struct {
	*setting
	value string
}

// ReadFile checks the directives of complete options, and reads their ACL file. It changes nothing. After
// an error, which has all [conf.Problems], the result serves only for its remarks.
func ReadFile(o *config.Options, known acl.Catalog) (*File, error) {
	f := &File{opts: o, known: known, values: make(map[*setting]string)}
	var problems conf.Problems
	for _, d := range o.Directives {
		problems.Add(f.add(d))
	}
	if o.ACLFile != "" && len(f.users) > 0 {
		problems.Add(f.users[0].Errorf("users stand both here and in the aclfile: move this line there"))
	}
	lines := f.users
	if o.ACLFile != "" {
		var err error
		lines, err = readACLFile(o.ACLFile)
		problems.Add(err)
	}
	definitions, err := f.define(lines, f.allChannels())
	problems.Add(err)
	if o.Shardmaster() && len(lines) > 0 {
		problems.Add(lines[0].Errorf("a shardmaster has only the default user: remove the users, and give it a password"))
	}
	f.shared = f.settingEntries()
	for _, definition := range definitions { // after the settings, on which they depend
		f.shared = append(f.shared, userEntry(definition))
	}
	problems.Add(f.checkOpenness())
	return f, problems.Err()
}

func (f *File) add(d conf.Directive) error {
	p := findSetting(d.Name)
	switch reason := refusedDirectives[d.Name]; {
	case d.Name == "user":
		f.users = append(f.users, d)
		return nil
	case d.Name == "rename-command":
		return f.removeCommand(d)
	case reason != "":
		return d.Errorf("%s: %s", d.Name, reason)
	case p == nil:
		return unknownDirective(d)
	case p.set == nil && p.group == nil:
		return d.Errorf("%s cannot be set in a file: remove the line", d.Name)
	}
	typed, err := f.valueOf(p, d)
	if err != nil {
		return err
	}
	value := p.plain(typed)
	if wrong := p.check(value); wrong != "" {
		return d.Errorf("%s: %s", d.Name, p.explain(typed, wrong))
	}
	f.values[p] = value
	ofGroup := p.group != nil || p.edit != nil
	if (p.inert || p.logged != nil || p.group != nil && f.opts.Shardmaster()) && !slices.Contains(f.inert, d.Name) {
		f.inert = append(f.inert, d.Name)
	}
	if !ofGroup && p.logged == nil {
		f.own = append(f.own, assignment{p, value})
	}
	return nil
}

// valueOf returns the value of a directive. As in Redis, the lines of save add up.
func (f *File) valueOf(p *setting, d conf.Directive) (string, error) {
	if !p.list {
		return d.Value()
	}
	value := strings.Join(d.Args, " ")
	if p.name == "save" && value != "" {
		value = f.values[p] + " " + value
	}
	return value, nil
}

// check returns the reason against a value.
func (p *setting) check(value string) (wrong string) {
	if p.group != nil {
		_, wrong = p.group.Parse([]byte(value))
	} else {
		_, wrong = p.set(nil, []byte(value))
	}
	return wrong
}

// directiveName matches what is hardly a password on a line of its own.
var directiveName = regexp.MustCompile(`^[a-z][a-z_.-]{0,63}$`)

func unknownDirective(d conf.Directive) error {
	name, _, assigns := strings.Cut(strings.ReplaceAll(d.Name, ":", "="), "=")
	names := []string{"include", "user", "rename-command"}
	for _, p := range allSettings {
		names = append(names, p.name, cmp.Or(p.alias, p.name))
	}
	nearest, distance := input.Nearest(strings.TrimLeft(name, "-"), names)
	switch {
	case distance == 0 && assigns:
		return d.Errorf("write a space between %s and its value, without = or :", nearest)
	case distance <= len(nearest)/4:
		return d.Errorf("unknown directive %s: did you mean %s?", name, nearest)
	case directiveName.MatchString(name) && len(d.Args) > 0:
		return d.Errorf("unknown directive %s: correct it, or remove the line", name)
	}
	return d.Errorf("this is no directive: remove the line, or begin it with # for a comment")
}

// checkOpenness refuses a default user that the protocols of members would be a way around.
func (f *File) checkOpenness() error {
	if f.opts.ClusterSecret != "" || f.opts.Shardmaster() || edited(acl.New(), f.shared).Open() {
		return nil
	}
	return errors.New(cmp.Or(f.opts.ConfigFile, f.opts.ACLFile) + ": a password or other restriction of the default user needs a cluster secret, " +
		"or any process could pose as a member: give all members the same --cluster-secret-file")
}

// edited returns the users after the entries.
func edited(users *acl.Users, entries []entry) *acl.Users {
	for _, e := range entries {
		if e.edit == nil {
			continue
		}
		if next, refusal := kv.EditUsers(users, e.editOf(users), nil); refusal == "" {
			users = next
		}
	}
	return users
}

// Adopt applies the member's own settings of a file, before the member serves.
func (s *Service) Adopt(f *File) {
	s.file = f
	if len(f.inert) > 0 {
		s.Node.Logger().Info("these directives have no effect in diskv", "file", s.opts.ConfigFile, "directives", strings.Join(f.inert, " "))
	}
	if len(f.inScripts) > 0 {
		s.Node.Logger().Warn(remarkInScripts, "commands", strings.Join(f.inScripts, " "))
	}
	for _, a := range f.own {
		apply, _ := a.set(s, []byte(a.value))
		apply()
	}
	s.readNote()
}

// configRewrite writes the settings to the file that CONFIG SET has changed at this member, and
// those of the group that differ from the file. The log already keeps passwords and users.
func (s *Service) configRewrite(c Conn, _ [][]byte) {
	if s.opts.ConfigFile == "" {
		c.Fail("ERR The server is running without a config file")
		return
	}
	if s.Router.View().Stateless {
		c.Fail(release.NotKnownYet)
		return
	}
	if behind := s.catchUpFully(); behind {
		c.Fail("ERR Rewriting config file: this member is behind its group, and may lack a CONFIG SET: try again when it has caught up")
		return
	}
	cutOff := !s.Router.View().Known && !s.Router.View().Alone()
	s.note.mu.Lock()
	defer s.note.mu.Unlock()
	var changes []conf.Change
	var shared []entry
	byHand := s.editedSettings()
	for i := range allSettings {
		p := &allSettings[i]
		if cutOff && (p.group != nil || p.edit != nil) {
			continue // the group may have a newer value
		}
		value, changed := s.rewritten(p, byHand[p])
		if !changed {
			continue
		}
		changes = append(changes, conf.Change{Names: []string{p.name, cmp.Or(p.alias, p.name)}, Args: p.argsOf(value)})
		if p.group != nil && s.lacks(p.group) == "" || p.edit != nil {
			shared = append(shared, settingEntry(p, value))
		}
	}
	if err := conf.Rewrite(s.opts.ConfigFile, changes); err != nil {
		c.Fail("ERR Rewriting config file: " + err.Error())
		return
	}
	for _, e := range shared {
		s.note.digests[e.key] = e.digest()
	}
	s.writeNote()
	replyOK(c)
}

// argsOf returns the arguments of the line for a value.
func (p *setting) argsOf(value string) []string {
	if p.list && value != "" {
		return strings.Fields(value)
	}
	return []string{value}
}

// editedSettings returns the settings of the group whose lines somebody has added, changed or deleted since they were noted.
// As in Redis, CONFIG REWRITE overwrites such an edit, which the next start would otherwise apply.
func (s *Service) editedSettings() map[*setting]bool {
	if s.Pending() {
		return nil // the note lacks lines that the start has read
	}
	directives, _ := conf.Read(s.opts.ConfigFile) // the rewrite reports a faulty file
	present := &File{opts: s.file.opts, values: make(map[*setting]string)}
	byHand := make(map[*setting]bool)
	for _, d := range directives {
		if p := findSetting(d.Name); p != nil {
			byHand[p] = present.add(d) != nil
		}
	}
	digests := make(map[string]string)
	for _, e := range present.settingEntries() {
		digests[e.key] = e.digest()
	}
	for i := range allSettings {
		p := &allSettings[i]
		byHand[p] = byHand[p] || digests[p.name] != s.note.digests[p.name]
	}
	return byHand
}

// rewritten returns the value of a setting, and whether CONFIG REWRITE must write it. byHand counts only for a setting of the group.
func (s *Service) rewritten(p *setting, byHand bool) (value string, changed bool) {
	_, changed = s.changed.get(p.name)
	switch {
	case p.secret || p.startOnly || p.logged != nil || p.set == nil && p.group == nil:
		return "", false
	case refusedDirectives[p.name] != "": // the next start would refuse the line
		return "", false
	case p.name == "proto-max-bulk-len": // CONFIG GET shows the cap of this start, which the next one may not have
		return strconv.FormatInt(s.Settings.MaxBulk.Load(), 10), changed
	case p.group == nil && (p.edit == nil || s.opts.Shardmaster()):
		return p.get(s), changed
	case s.opts.Shardmaster():
		return "", false
	case p.group == nil:
		value = p.get(s)
	case s.lacks(p.group) != "":
		return p.get(s), changed
	default:
		value = p.group.Format(s.applied(p.group))
	}
	noted := cmp.Or(s.note.digests[p.name], settingEntry(p, p.def.Default).digest())
	return value, changed || byHand || settingEntry(p, value).digest() != noted
}
