// Package indexdef carries the definitions of search indexes between servers.
//
// Redis stores them in a layout that is undocumented, and changes with its releases. So diskv neither reads nor writes that. It asks
// a running server (ask.go, info.go), sends commands to replicas (stream.go), and has an auxiliary field in its own RDB files.
package indexdef

import (
	"encoding/binary"
	"fmt"
	"slices"

	"diskv/internal/wire"
)

// Definition is an index without its content.
type Definition struct {
	DB      int
	Name    string
	Words   []string // of FT.CREATE, after the name
	Aliases []string // sorted
}

// String names the index.
func (d Definition) String() string { return fmt.Sprintf("index %.100q in database %d", d.Name, d.DB) }

// The commands that change definitions. Each succeeds if its work is done already.
const (
	Create      = "FT._CREATEIFNX"
	Alter       = "FT._ALTERIFNX"
	Drop        = "FT._DROPINDEXIFX"
	SetAlias    = "FT.ALIASUPDATE"
	DeleteAlias = "FT._ALIASDELIFX"
)

// Command returns the arguments of a command.
func Command(name string, words ...string) [][]byte {
	args := [][]byte{[]byte(name)}
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

// Commands create the index unless it exists, and then give it its aliases.
func (d Definition) Commands() [][][]byte {
	all := [][][]byte{Command(Create, slices.Concat([]string{d.Name}, d.Words)...)}
	for _, alias := range d.Aliases {
		all = append(all, Command(SetAlias, alias, d.Name))
	}
	return all
}

// AuxField names the auxiliary field of an RDB file that has one definition. Other servers ignore it.
const AuxField = "diskv-index"

// Encode returns the value of an [AuxField]:
//
//	database  u8
//	name      u32 + bytes
//	aliases   u32, and for each: u32 + bytes
//	words     the same
func (d Definition) Encode() []byte {
	return appendList(appendList(wire.AppendBytes([]byte{byte(d.DB)}, []byte(d.Name)), d.Aliases), d.Words)
}

// Decode reads the value of an [AuxField].
func Decode(b []byte) (Definition, error) {
	in := wire.NewReader(b)
	d := Definition{DB: int(in.Uint8()), Name: string(in.Bytes(len(b))), Aliases: readList(in), Words: readList(in)}
	if err := in.Close(); err != nil {
		return Definition{}, fmt.Errorf("the definition of an index is damaged: %w", err)
	}
	return d, nil
}

func appendList[T string | []byte](dst []byte, list []T) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(list)))
	for _, word := range list {
		dst = wire.AppendBytes(dst, []byte(word))
	}
	return dst
}

func readList(in *wire.Reader) (list []string) {
	for range in.Count(4) {
		list = append(list, string(in.Bytes(in.Len())))
	}
	return list
}
