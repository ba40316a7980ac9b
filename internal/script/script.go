package script

import (
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"

	"diskv/internal/lua"
	"diskv/internal/resp"
)

// MaxSource is the largest size of a script or library in bytes.
const MaxSource = lua.MaxSource

// Flags are the properties that a script or function declares.
type Flags uint8

// The flags, in the order of flagNames.
const (
	NoWrites Flags = 1 << iota
	AllowOOM
	AllowStale
	NoCluster
	AllowCrossSlotKeys
	// Undeclared marks a script without a #! line.
	Undeclared
)

var flagNames = []string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// Names returns the names of the flags.
func (f Flags) Names() []string {
	var names []string
	for i, name := range flagNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// add sets a flag by its name. It returns false for an unknown name.
func (f *Flags) add(name string) bool {
	i := slices.Index(flagNames, name)
	if i >= 0 {
		*f |= 1 << i
	}
	return i >= 0
}

// Script is a compiled script of EVAL. It never changes.
type Script struct {
	Source string
	SHA    string
	Flags  Flags
	// Weight is the work of the compilation. It is more than the script's memory.
	Weight int
	chunk  *lua.Chunk
}

// SHA returns the name of a script.
func SHA(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

// Compile compiles a script. The text of its error is an error reply.
func Compile(source string, budget *int) (*Script, error) {
	s := &Script{Source: source, Flags: Undeclared}
	before, body := *budget, source
	var err error
	if strings.HasPrefix(source, "#!") {
		var words []string
		if words, body = cutShebang(source, budget); words == nil {
			return nil, refusal("Invalid script shebang")
		}
		if s.Flags, err = scriptFlags(words); err != nil {
			return nil, err
		}
	}
	if s.chunk, err = lua.Compile("user_script", body, budget); err != nil {
		return nil, refusal("Error compiling script (new function): %v", err)
	}
	s.SHA, s.Weight = SHA([]byte(source)), before-*budget
	return s, nil
}

// DeclaredFlags returns the flags in the first line of a script, or none if it is malformed.
func DeclaredFlags(source []byte) (flags Flags) {
	if words, _ := cutShebang(string(source[:min(len(source), maxShebang)]), new(int)); words != nil {
		flags, _ = scriptFlags(words)
	}
	return flags
}

// maxShebang bounds the first line in bytes.
const maxShebang = 1 << 10

// cutShebang returns the words of the first line, or nil if it is malformed. The
// body begins with the line break, so that its lines keep their numbers.
func cutShebang(source string, budget *int) (words []string, body string) {
	const workPerByte = 64
	end := strings.IndexByte(source[:min(len(source), maxShebang)], '\n')
	if end < 0 {
		return nil, ""
	}
	*budget -= workPerByte * end
	split, _ := resp.SplitInline([]byte(source[:end]))
	for _, word := range split {
		words = append(words, string(word))
	}
	if len(source) > MaxSource {
		return words, source // the compiler refuses it
	}
	return words, source[end:]
}

func scriptFlags(words []string) (flags Flags, err error) {
	if words[0] != "#!lua" {
		return 0, refusal("Unexpected engine in script shebang: %s", words[0])
	}
	for _, word := range words[1:] {
		names, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return 0, refusal("Unknown lua shebang option: %s", word)
		}
		for name := range strings.SplitSeq(names, ",") {
			if names != "" && !flags.add(name) {
				return 0, refusal("Unexpected flag in script shebang: %s", name)
			}
		}
	}
	return flags, nil
}
