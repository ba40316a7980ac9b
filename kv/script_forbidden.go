package kv

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/setup"
)

// A member refuses its clients the commands that rename-command has removed. A script would be a way around
// that. But it runs at all members, so it can obey only a setting of the group: script-forbidden-commands.

// forbiddenInScripts reports whether the setting has a command.
func forbiddenInScripts(settings *command.Settings, name []byte) bool {
	return settings.ForbiddenInScripts != 0 && setup.ForbidsInScripts(settings, lowerName(name))
}

// Find returns the words of the command, or of the first part of the transaction, whose name matches.
func (p *Prepared) Find(match func(name []byte) bool) [][]byte {
	if p.transaction != nil {
		for _, c := range p.transaction.Commands {
			if match(c.Args[0]) {
				return c.Args
			}
		}
	} else if len(p.Command.Args) > 0 && match(p.Command.Args[0]) {
		return p.Command.Args
	}
	return nil
}
