package admin

import (
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/sys/conf"
	"diskv/kv"
)

// forbiddenInScripts is the setting of the group that follows from the lines rename-command.
const forbiddenInScripts = "script-forbidden-commands"

// removeCommand reads rename-command NAME "". A new name is a secret, so no error shows it.
func (f *File) removeCommand(d conf.Directive) error {
	if len(d.Args) != 2 {
		return d.Errorf(`rename-command takes a command and "", which forbids it`)
	}
	name, known := strings.ToLower(d.Args[0]), f.known
	if f.opts.Shardmaster() {
		known = nil // it may share the file of members that store keys
	}
	if _, wrong := acl.Define([]string{"u", "-" + name}, false, known); wrong != "" || strings.ContainsAny(name, "|@") {
		return d.Errorf("rename-command: there is no command %.64q: correct it, or remove the line", d.Args[0])
	}
	if d.Args[1] != "" {
		return d.Errorf(`rename-command: diskv cannot rename %s: forbid it with "", or allow it only to one user with a rule such as -%s for the others`,
			strings.ToUpper(name), name)
	}
	if slices.Contains(f.removed, name) {
		return nil
	}
	f.removed = append(f.removed, name)
	p := findSetting(forbiddenInScripts)
	if p.check(name) == "" {
		f.values[p] = strings.TrimSpace(f.values[p] + " " + name)
	} else if spec, ok := kv.Lookup([]byte(name)); ok && spec.Flags&(kv.NoScript|kv.NoMulti) == 0 && len(spec.Subcommands) == 0 {
		f.inScripts = append(f.inScripts, name)
	}
	return nil
}

// Removed returns the commands that rename-command has removed, in lower case.
func (f *File) Removed() []string { return f.removed }

// Remarks returns what an operator should know about directives that are valid.
func (f *File) Remarks() (all []string) {
	if len(f.inert) > 0 {
		all = append(all, "these directives have no effect in diskv: "+strings.Join(f.inert, " "))
	}
	if len(f.inScripts) > 0 {
		all = append(all, remarkInScripts+": "+strings.Join(f.inScripts, " "))
	}
	return all
}

const remarkInScripts = "scripts can still call these commands of rename-command, unless a rule of their user forbids them"
