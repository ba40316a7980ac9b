package command

import (
	"strings"

	"diskv/internal/redis/resp"
)

// This file has the replies of COMMAND INFO and COMMAND DOCS.

// AppendInfo appends the reply of COMMAND INFO for the command: name, arity,
// flags, key positions, categories, tips, key specifications, subcommands.
func (s *Spec) AppendInfo(dst []byte) []byte { return s.appendInfo(dst, s.Name) }

func (s *Spec) appendInfo(dst []byte, fullName string) []byte {
	dst = resp.AppendArray(dst, 10)
	dst = resp.AppendBulkString(dst, fullName)
	dst = resp.AppendInt(dst, int64(s.Arity))
	dst = AppendWords(dst, s.Flags.Words())
	for _, position := range s.fixedKeys() {
		dst = resp.AppendInt(dst, int64(position))
	}
	dst = AppendWords(dst, s.Categories())
	hints, keys := strings.Fields(s.Tips), s.keySpecs()
	dst = resp.AppendStrings(resp.AppendSet(dst, len(hints)), hints...)
	dst = resp.AppendSet(dst, len(keys))
	for _, key := range keys {
		dst = append(dst, key...)
	}
	dst = resp.AppendArray(dst, len(s.Subcommands))
	for _, sub := range s.Subcommands {
		dst = sub.appendInfo(dst, fullName+"|"+sub.Name)
	}
	return dst
}

// AppendWords appends a set of statuses.
func AppendWords(dst []byte, words []string) []byte {
	dst = resp.AppendSet(dst, len(words))
	for _, word := range words {
		dst = resp.AppendSimple(dst, word)
	}
	return dst
}

// fieldList collects the pairs of a map.
type fieldList struct {
	count int
	body  []byte
}

// add begins a pair. The caller appends its value to body.
func (f *fieldList) add(name string) {
	f.count++
	f.body = resp.AppendBulkString(f.body, name)
}

func (f *fieldList) addText(name, text string) {
	f.add(name)
	f.body = resp.AppendBulkString(f.body, text)
}

func (f *fieldList) appendTo(dst []byte) []byte {
	return append(resp.AppendMap(dst, f.count), f.body...)
}

// AppendDocs appends the command's name and its documentation. They are one
// pair of the map that COMMAND DOCS returns.
func (s *Spec) AppendDocs(dst []byte) []byte { return s.appendDocs(dst, s.Name) }

func (s *Spec) appendDocs(dst []byte, fullName string) []byte {
	var f fieldList
	f.addText("summary", s.Summary)
	f.addText("since", s.Since)
	f.addText("group", s.Group)
	f.addText("complexity", s.Complexity)
	if all := parseSyntax(s.Syntax); len(all) > 0 {
		f.add("arguments")
		f.body = (&keyNumbers{specs: len(s.keySpecs()), skipsOne: s.layout == SortOptions}).appendAll(f.body, all)
	}
	if len(s.Subcommands) > 0 {
		f.add("subcommands")
		f.body = resp.AppendMap(f.body, len(s.Subcommands))
		for _, sub := range s.Subcommands {
			f.body = sub.appendDocs(f.body, fullName+"|"+sub.Name)
		}
	}
	return f.appendTo(resp.AppendBulkString(dst, fullName))
}

// keyNumbers links the keys among the parameters to the key specifications, in their order.
type keyNumbers struct {
	specs    int
	skipsOne bool // the second specification is for patterns
	seen     int
}

func (k *keyNumbers) next() int {
	n := k.seen
	k.seen++
	if k.skipsOne && n > 0 {
		n++
	}
	return min(n, k.specs-1)
}

func (k *keyNumbers) appendAll(dst []byte, all []parameter) []byte {
	dst = resp.AppendArray(dst, len(all))
	for i := range all {
		dst = k.appendOne(dst, &all[i])
	}
	return dst
}

func (k *keyNumbers) appendOne(dst []byte, a *parameter) []byte {
	if a.kind == "key" && k.specs == 0 { // at a shardmaster
		a.kind = "string"
	}
	var f fieldList
	f.addText("name", a.name)
	f.addText("type", a.kind)
	if a.parts == nil {
		f.addText("display_text", a.name)
	}
	if a.kind == "key" {
		f.add("key_spec_index")
		f.body = resp.AppendInt(f.body, int64(k.next()))
	}
	if a.token != "" || a.kind == pureToken {
		f.addText("token", a.token)
	}
	if flags := a.flags(); len(flags) > 0 {
		f.add("flags")
		f.body = AppendWords(f.body, flags)
	}
	if a.parts != nil {
		f.add("arguments")
		f.body = k.appendAll(f.body, a.parts)
	}
	return f.appendTo(dst)
}

func (a *parameter) flags() (words []string) {
	if a.optional {
		words = append(words, "optional")
	}
	if a.multiple {
		words = append(words, "multiple")
	}
	if a.repeatsToken {
		words = append(words, "multiple_token")
	}
	return words
}
