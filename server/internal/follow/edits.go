package follow

import (
	"fmt"
	"slices"

	"diskv/internal/release"
	"diskv/internal/upstream"
	"diskv/internal/valkeyjson"
)

// edits is the meaning that JSON edits have at a source.
type edits uint8

const (
	editsOfRedis edits = iota
	editsOfValkey
	editsUnknown
)

// editsOf takes the INFO of a source, and whether it knows REPLCONF version, as Valkey and diskv do.
func editsOf(i info, knowsVersion bool) edits {
	switch {
	case len(i) == 0 && knowsVersion:
		return editsUnknown
	case i["valkey_version"] != "" && i[redisJSONModule] == "":
		return editsOfValkey
	}
	return editsOfRedis
}

// mark gives the edits of a unit their meaning. It fails at one that the group might apply differently.
func (e edits) mark(u *upstream.Unit, has func(release.Level) bool) error {
	for i := 0; i < len(u.Commands); i++ {
		args := u.Commands[i]
		switch {
		case e == editsOfRedis || !valkeyjson.IsEdit(args):
		case e == editsOfValkey && has(release.ModuleStreams):
			u.Commands[i] = valkeyjson.Mark(args)
		case e == editsOfValkey && valkeyjson.Agree(args):
			u.Commands = slices.Insert(u.Commands, i+1, persists(args)...)
		case valkeyjson.Agree(args) && len(valkeyjson.Replaced(args)) == 0:
		case e == editsOfValkey:
			return final{fmt.Errorf("%s has another meaning in Valkey, which the group lacks until diskvctl upgrade finish", upstream.Describe(args))}
		default:
			return final{fmt.Errorf("%s has another meaning in Valkey, and the source does not say what it is: give the user +info", upstream.Describe(args))}
		}
	}
	return nil
}

// persists returns the commands that drop the expiries which an edit has dropped in Valkey.
func persists(edit [][]byte) (commands [][][]byte) {
	for _, key := range valkeyjson.Replaced(edit) {
		commands = append(commands, [][]byte{[]byte("PERSIST"), key})
	}
	return commands
}
