package kv

import (
	"bytes"
	"slices"
	"strings"

	"diskv/kv/internal/command"
)

// A member refuses its clients the commands that rename-command has removed. A script would be a way around
// that. But it runs at all members, so it can obey only a setting of the group: script-forbidden-commands.

// forbiddable has the commands for the bits of that setting, whose text fits into maxSettingText. The order belongs
// to the log format.
var forbiddable = strings.Fields(`flushall flushdb swapdb keys scan randomkey dbsize select move copy rename renamenx del unlink
	dump restore sort sort_ro object expire pexpire expireat pexpireat persist publish spublish
	mget mset smembers srem spop sinter sunion hgetall lrange zrange`)

var forbiddenSyntax = Syntax{parseForbidden, formatForbidden}

func parseForbidden(text []byte) (bits int64, refusal string) {
	const wrong = "argument(s) must be commands that scripts can lack"
	if len(text) > maxSettingText {
		return 0, wrong
	}
	for name := range bytes.FieldsSeq(text) {
		i := slices.Index(forbiddable, string(name))
		if i < 0 {
			return 0, wrong
		}
		bits |= 1 << i
	}
	return bits, ""
}

func formatForbidden(bits int64) string {
	var names []string
	for i, name := range forbiddable {
		if bits&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}

// forbiddenInScripts reports whether the setting has a command.
func forbiddenInScripts(settings *command.Settings, name []byte) bool {
	if settings.ForbiddenInScripts == 0 {
		return false
	}
	i := slices.Index(forbiddable, lowerName(name))
	return i >= 0 && settings.ForbiddenInScripts&(1<<i) != 0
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
