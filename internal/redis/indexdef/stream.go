package indexdef

import (
	"bytes"
	"slices"
	"strings"

	"diskv/internal/wire"
)

// All replicas get the same feed, and one without the search module would discard a whole transaction for an FT.CREATE in it. Yet a
// group that follows needs every definition. So a command that other servers may lack travels as the message of a PING, which
// they execute without effect.

// Wrap returns the message of a PING that carries a command: "diskv-index", a count u32, and for each word u32 + bytes.
func Wrap(args [][]byte) []byte { return appendList([]byte(AuxField), args) }

// RepeatSeed begins the seed of a DISKV.FEED after which the feed repeats all definitions.
const RepeatSeed = "indexes:"

const dropWithKeys = "FT._DROPIFX"

// repeatable has the forms of commands that succeed if their work is done already.
var repeatable = map[string]string{
	"FT.CREATE": Create, "FT.ALTER": Alter, "FT.DROPINDEX": Drop, "FT.DROP": dropWithKeys, "FT.ALIASADD": SetAlias, "FT.ALIASDEL": DeleteAlias,
}

// FromStream returns a command of another server's stream as diskv executes it. It undoes [Wrap], and drops the _ of the names _FT.*.
// A change of a definition becomes repeatable, because the definitions of a full copy may be newer than its keys. Other commands stay.
func FromStream(args [][]byte) [][]byte {
	if len(args) == 2 && bytes.HasPrefix(args[1], []byte(AuxField)) && string(args[0]) == "PING" {
		in := wire.NewReader(args[1][len(AuxField):])
		if words := readList(in); in.Close() == nil && len(words) > 1 && strings.HasPrefix(words[0], "FT.") {
			args = Command(words[0], words[1:]...)
		}
	}
	if len(args) == 0 {
		return args
	}
	bare := bytes.TrimPrefix(args[0], []byte("_"))
	if len(bare) < 3 || bare[2] != '.' || !bytes.EqualFold(bare[:2], []byte("FT")) {
		return args
	}
	name := strings.ToUpper(string(bare))
	if name == "FT.CREATE" && len(args) > 2 { // Redis sends another name
		args = slices.Concat(args[:2], withoutValkeyOptions(args[2:]))
	}
	if other, ok := repeatable[name]; ok {
		name, bare = other, []byte(other)
	}
	// Redis marks each drop like this, and sends a deletion for each key that goes with the index.
	if (name == Drop || name == dropWithKeys) && len(args) == 3 && is(args[2], "_FORCEKEEPDOCS") {
		return [][]byte{[]byte(Drop), args[1]}
	}
	return append([][]byte{bare}, args[1:]...)
}
