package verdict

import (
	"bytes"
	"strings"

	"diskv/internal/redis/resp"
)

// HasReply reports whether an encoded reply is an error in this column.
func (c Column) HasReply(reply []byte) bool {
	return len(reply) > 0 && reply[0] == byte(resp.KindError) && c.hasEncoded(reply)
}

// HasValue reports whether a reply is an error in this column.
func (c Column) HasValue(v resp.Value) bool { return v.Kind == resp.KindError && c.hasText(v.Str) }

// Has reports whether the text of an error is in this column.
func (c Column) Has(text string) bool { return c.hasText([]byte(text)) }

func (c Column) hasEncoded(reply []byte) bool {
	endOfCode := max(bytes.IndexAny(reply, " \r"), 1)
	return c.has(reply[1:endOfCode], bytes.TrimSuffix(reply[1:], []byte("\r\n")))
}

func (c Column) hasText(text []byte) bool {
	code, _, _ := bytes.Cut(text, []byte(" "))
	return c.has(code, text)
}

func (c Column) has(code, text []byte) bool {
	for i := range table {
		if r := &table[i]; r.columns&c != 0 && r.pattern.matches(code, text) {
			return true
		}
	}
	return false
}

// A pattern matches errors by their code, by their whole text, or else by its three parts, which may be empty.
type pattern struct {
	code                    string
	whole                   string
	beginning, middle, tail []byte

	named string // the text or format, if this is a named refusal
}

func (p *pattern) matches(code, text []byte) bool {
	switch {
	case p.code != "":
		return string(code) == p.code
	case p.whole != "":
		return string(text) == p.whole
	case len(text) < len(p.beginning)+len(p.tail):
		return false
	}
	return bytes.HasPrefix(text, p.beginning) && bytes.HasSuffix(text, p.tail) && bytes.Contains(text, p.middle)
}

func code(word string) pattern      { return pattern{code: word} }
func begins(words string) pattern   { return between(words, "") }
func ends(words string) pattern     { return between("", words) }
func contains(words string) pattern { return pattern{middle: []byte(words)} }

func between(beginning, tail string) pattern {
	return pattern{beginning: []byte(beginning), tail: []byte(tail)}
}

// named matches a fixed text. Of a format it matches the words before the first verb, and those after the last.
func named(text string) pattern {
	beginning, _, isFormat := strings.Cut(text, "%")
	if !isFormat {
		return pattern{whole: text, named: text}
	}
	last := text[strings.LastIndexByte(text, '%'):]
	p := between(beginning, last[strings.IndexAny(last, "dqsv")+1:])
	p.named = text
	return p
}
