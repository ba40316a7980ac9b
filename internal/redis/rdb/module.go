package rdb

import (
	"encoding/binary"
	"iter"
	"strings"

	"diskv/internal/data/datatype"
	"diskv/internal/release"
)

// Redis saves the value of a module as the name of its type and a series of tagged items, so a reader finds
// the end without knowing their meaning. Every type that diskv has beyond those of Redis itself takes this
// form. So import, compare and diskvlog carry such a value as it is, and need no code for a new type.
//
//	name (54 bits) and version (10 bits) as one number | for each item: tag, value | tag 0

// Module is the value of a module's type that has a row in package datatype. Readers skip other ones.
type Module struct {
	Name    string // nine characters
	Version int    // of the items' meaning, below 1024
	Items   []ModuleItem
}

// ModuleItem is a number or a string.
type ModuleItem struct {
	Tag    ModuleTag
	Number uint64 // for a fraction, its bits
	Text   []byte

	parts iter.Seq[[]byte] // take the place of Text; Number is their length
}

// TextInParts returns a string for [Writer.Module] that lies in several pieces of memory.
func TextInParts(length int, parts iter.Seq[[]byte]) ModuleItem {
	return ModuleItem{Tag: ModuleText, Number: uint64(length), parts: parts}
}

// ModuleTag is the kind of a [ModuleItem].
type ModuleTag uint8

// The tags.
const (
	moduleEnd ModuleTag = iota
	ModuleSigned
	ModuleUnsigned
	ModuleFloat
	ModuleDouble
	ModuleText
)

const (
	moduleAlphabet    = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	moduleNameLength  = 9
	moduleVersionBits = 10
	moduleItemBytes   = 96 // in a slice that doubles
)

// moduleName returns the name that has six bits for each character in the low bits of a number.
func moduleName(bits uint64, length int) string {
	name := make([]byte, length)
	for i := range name {
		name[i] = moduleAlphabet[bits>>(6*(length-1-i))&63]
	}
	return string(name)
}

// moduleID reads the name and the version of a module's type.
func (r *reader) moduleID() (name string, version int) {
	id := r.number()
	return moduleName(id>>moduleVersionBits, moduleNameLength), int(id % (1 << moduleVersionBits))
}

// module reads a value, or skips it if the feature level lacks its type.
func (r *reader) module(encoding Kind) Value {
	m := new(Module)
	m.Name, m.Version = r.moduleID()
	if row := &datatype.Rows[datatype.Named(m.Name, r.level)]; encoding != KindModule || row.Name != m.Name {
		r.skipModuleValue(m.Name, encoding)
		return Value{}
	}
	r.moduleItems(func(item ModuleItem) {
		if item.Tag == ModuleText {
			item.Text = r.string()
		}
		if r.hold(moduleItemBytes) {
			m.Items = push(m.Items, item)
		}
	})
	if m.Name == datatype.Rows[datatype.JSON].Name && m.Version > DocumentText && r.level >= release.Redis88Payloads {
		return r.laterDocument(m)
	}
	return Value{Kind: KindModule, Module: m}
}

// moduleItems reads items up to their end. take must read the string of a [ModuleText].
func (r *reader) moduleItems(take func(ModuleItem)) {
	for r.spend(workElement) {
		tag := r.number()
		item := ModuleItem{Tag: ModuleTag(tag)}
		switch {
		case !r.require(tag <= uint64(ModuleText)), item.Tag == moduleEnd:
			return
		case item.Tag == ModuleFloat:
			item.Number = r.little(4)
		case item.Tag == ModuleDouble:
			item.Number = r.little(8)
		case item.Tag != ModuleText:
			item.Number = r.number()
		}
		take(item)
	}
}

// Module writes the value of a module's type.
func (w *Writer) Module(name string, version int, items iter.Seq[ModuleItem]) {
	id := uint64(0)
	for i := range len(name) {
		letter := strings.IndexByte(moduleAlphabet, name[i])
		if letter < 0 || len(name) != moduleNameLength {
			panic("rdb: no module can have the name " + name)
		}
		id = id<<6 | uint64(letter)
	}
	w.buffer = appendNumbers(w.buffer, id<<moduleVersionBits|uint64(version))
	for item := range items {
		w.Count(int(item.Tag))
		switch item.Tag {
		case ModuleSigned, ModuleUnsigned:
			w.buffer = appendNumbers(w.buffer, item.Number)
		case ModuleFloat:
			w.buffer = binary.LittleEndian.AppendUint32(w.buffer, uint32(item.Number))
		case ModuleDouble:
			w.buffer = binary.LittleEndian.AppendUint64(w.buffer, item.Number)
		case ModuleText:
			w.moduleText(item)
		default:
			panic("rdb: an item of a module has no tag")
		}
		w.flushIfFull()
	}
	w.Count(int(moduleEnd))
}

func (w *Writer) moduleText(item ModuleItem) {
	if item.parts == nil {
		w.String(item.Text)
		return
	}
	w.Count(int(item.Number))
	for part := range item.parts {
		w.Bytes(part)
	}
}
