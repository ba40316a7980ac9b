// Package clienttag encodes the client of a logged write: its address and its CLIENT SETNAME.
//
// A table of connections in the state would save a few bytes, but it would need a write for each connection, a place in
// snapshots, and a rule for the connections of a dead member. So each command carries its client, and is readable
// without the log before it. Only the steps of a run share a tag; see package origin.
package clienttag

import "bytes"

// Tag names a client. It is empty for an unknown one, and otherwise comes from [New] or [Cut]. Nobody may change its bytes:
//
//	0  mark     1 byte: 5, in the place of a command's version
//	1  lengths  1 byte for the address, 1 byte for the name
//	3  address, name
//
// A zero byte ends the address of a deleter; see [Tag.AsDeleter].
type Tag []byte

const (
	mark      = 5
	headBytes = 3
	// MaxField is the length at which [New] cuts an address or a name.
	MaxField = 255
)

// New returns the tag of a client. The address has the form of CLIENT LIST.
func New(addr, name string) Tag {
	addr = addr[:min(len(addr), MaxField)]
	name = name[:min(len(name), MaxField)]
	t := make(Tag, 0, headBytes+len(addr)+len(name))
	t = append(t, mark, byte(len(addr)), byte(len(name)))
	t = append(t, addr...)
	return append(t, name...)
}

// AsDeleter returns the tag for a connection whose writes have only deleted keys. That tells a shell loop or a cleanup
// script from an application on the same host, which neither its user nor its name may do.
func (t Tag) AsDeleter() Tag {
	addr, name := t.fields()
	return New(string(addr[:min(len(addr), MaxField-1)])+"\x00", string(name))
}

// IsDeleter reports whether the tag comes from [Tag.AsDeleter].
func (t Tag) IsDeleter() bool { return len(t) > 0 && t[1] > 0 && t[headBytes+int(t[1])-1] == 0 }

// Cut splits the tag off a logged command. Without a whole tag it returns nil and the command. The results alias the command.
func Cut(command []byte) (t Tag, rest []byte) {
	if len(command) < headBytes || command[0] != mark {
		return nil, command
	}
	end := headBytes + int(command[1]) + int(command[2])
	if end > len(command) {
		return nil, command
	}
	return command[:end:end], command[end:]
}

// fields returns the address and the name.
func (t Tag) fields() (addr, name []byte) {
	if len(t) == 0 {
		return nil, nil
	}
	addr, name = t[headBytes:][:t[1]], t[headBytes:][t[1]:]
	if t.IsDeleter() {
		addr = addr[:len(addr)-1]
	}
	return addr, name
}

// Addr returns the address, such as 10.0.0.7:51234, in printable ASCII.
func (t Tag) Addr() string {
	addr, _ := t.fields()
	return printable(addr)
}

// Name returns the name in printable ASCII. It is empty if the client had none.
func (t Tag) Name() string {
	_, name := t.fields()
	return printable(name)
}

// String returns the address, and the name in parentheses if there is one.
func (t Tag) String() string {
	if name := t.Name(); name != "" {
		return t.Addr() + " (" + name + ")"
	}
	return t.Addr()
}

// SameConnection reports whether two tags have one address and name.
func (t Tag) SameConnection(other Tag) bool {
	addr, name := t.fields()
	otherAddr, otherName := other.fields()
	return bytes.Equal(addr, otherAddr) && bytes.Equal(name, otherName)
}

// AppendProgram appends the host and the name, which the connections of one program have in common.
func (t Tag) AppendProgram(dst []byte) []byte {
	addr, name := t.fields()
	host := addr[:bytes.LastIndexByte(addr, ':')+1]
	return append(append(dst, host...), name...)
}

// printable replaces the bytes that CLIENT SETNAME refuses. The path of a socket may have some, and so may a foreign log.
func printable(field []byte) string {
	text := bytes.Clone(field)
	for i, b := range text {
		if b < '!' || b > '~' {
			text[i] = '?'
		}
	}
	return string(text)
}
