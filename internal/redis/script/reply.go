package script

import (
	"bytes"
	"strconv"
	"strings"

	"diskv/internal/redis/lua"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// Limits of a script's reply. A member that forwards it must be able to read it,
// also inside the reply of a transaction.
const (
	maxReplyDepth = 30
	maxReplyLine  = 16 << 10 // bytes
)

// shorten cuts the text of a one-line reply, at a zero byte like Redis.
func shorten(line string) string {
	line, _, _ = strings.Cut(line[:min(len(line), maxReplyLine)], "\x00")
	return line
}

// replyWriter converts a Lua value to a reply. It ignores metatables.
type replyWriter struct {
	c       *lua.Call
	host    Host
	dialect Dialect
	out     []byte
	resp3   bool
}

// room charges an element with n bytes, and makes room for it.
func (w *replyWriter) room(n int) {
	const head = 32 // bytes at most; half of it is usual
	w.c.Reserve(n + head/2)
	n += head
	w.c.ChargeCopy(8, 3*n)
	if cap(w.out)-len(w.out) < n {
		w.out = w.host.Grow(w.out, n)
	}
}

func (w *replyWriter) value(v lua.Value, depth int) {
	s, _ := v.Str()
	w.room(len(s))
	switch kind := v.Kind(); {
	case kind == lua.KindString:
		w.out = append(strconv.AppendInt(append(w.out, '$'), int64(len(s)), 10), "\r\n"...)
		w.out = append(appendText(w.c, w.out, s), "\r\n"...)
	case kind == lua.KindNumber:
		n, _ := v.Number()
		w.out = resp.AppendInt(w.out, lua.Truncate(n))
	case kind == lua.KindBool && w.resp3:
		w.out = resp.AppendBool(w.out, v.Truth())
	case kind == lua.KindBool && v.Truth():
		w.out = resp.AppendInt(w.out, 1)
	case kind != lua.KindTable:
		w.out = resp.AppendNull(w.out)
	case depth == maxReplyDepth:
		w.failure("ERR reached lua stack limit")
	default:
		if !w.scalar(v.Table()) {
			w.aggregate(v.Table(), depth+1)
		}
	}
}

// failure writes an error. A script must not pretend that it was not executed:
// members and clients would execute it again.
func (w *replyWriter) failure(text string) {
	w.c.ChargeErrorReply()
	w.room(2 * len(text))
	start := len(w.out)
	w.out = resp.AppendError(w.out, text)
	if verdict.Reserved(w.out[start+1 : len(w.out)-2]) {
		w.out = resp.AppendError(w.out[:start], "ERR script returned '"+text+"'")
	}
}

func (w *replyWriter) line(s string) string {
	s = shorten(s)
	w.room(len(s))
	return s
}

// scalar writes a table that stands for a reply without elements, or returns false.
func (w *replyWriter) scalar(t *lua.Table) bool {
	if s, ok := t.GetString("err").Str(); ok {
		w.failure(shorten(s))
	} else if s, ok := t.GetString("ok").Str(); ok {
		s = w.line(s)
		w.out = resp.AppendSimple(w.out, s)
	} else if n, ok := t.GetString("double").Number(); ok {
		w.out = append(w.out, ","+w.dialect.double(w.c, n)+"\r\n"...)
	} else if s, ok := t.GetString("big_number").Str(); ok {
		s = w.line(s)
		w.out = resp.AppendBigNumber(w.out, s)
	} else {
		return w.verbatim(t.GetString("verbatim_string").Table())
	}
	return true
}

func (w *replyWriter) verbatim(t *lua.Table) bool {
	if t == nil {
		return false
	}
	format, hasFormat := t.GetString("format").Str()
	text, hasText := t.GetString("string").Str()
	if hasFormat && hasText {
		w.room(len(text))
		w.out = resp.AppendVerbatim(w.out, (format[:min(len(format), 3)] + "   ")[:3], text)
	}
	return hasFormat && hasText
}

func (w *replyWriter) aggregate(t *lua.Table, depth int) {
	if pairs := t.GetString("map").Table(); pairs != nil {
		w.out = resp.AppendMap(w.out, shapeOf(pairs).keys)
		for k, v := range pairs.All() {
			w.value(k, depth)
			w.value(v, depth)
		}
		return
	}
	if set := t.GetString("set").Table(); set != nil {
		w.out = resp.AppendSet(w.out, shapeOf(set).keys)
		for k := range set.All() {
			w.value(k, depth)
		}
		return
	}
	n := 0
	for !t.GetInt(n + 1).IsNil() {
		w.c.Charge(1, 0)
		n++
	}
	w.out = resp.AppendArray(w.out, n)
	for i := range n {
		w.value(t.GetInt(i+1), depth)
	}
}

// shape describes the keys of a table.
type shape struct {
	keys    int
	array   bool // all keys are positive integers
	highest int  // of these
}

func shapeOf(t *lua.Table) shape {
	s := shape{array: true}
	for k := range t.All() {
		s.keys++
		n, _ := k.Number()
		if i := lua.Truncate(n); i > 0 && float64(i) == n {
			s.highest = max(s.highest, int(i))
		} else {
			s.array = false
		}
	}
	return s
}

// replyReader converts the reply of a command to a Lua value. The reply comes from
// the host, and is well-formed.
type replyReader struct {
	c     *lua.Call
	rest  []byte
	resp3 bool
}

func (r *replyReader) value() lua.Value {
	c := r.c
	c.Charge(4, 0)
	end := bytes.IndexByte(r.rest, '\r')
	kind, line := resp.Kind(r.rest[0]), r.rest[1:end]
	r.rest = r.rest[end+2:]
	n, _ := resp.ParseInt(line)
	switch kind {
	case resp.KindSimple:
		return field(c, "ok", c.NewBytes(line))
	case resp.KindError:
		return field(c, "err", c.NewBytes(line))
	case resp.KindInt:
		return lua.Number(float64(n))
	case resp.KindNull:
		if r.resp3 {
			return lua.Nil
		}
		return lua.Bool(false)
	case resp.KindBulk:
		text := r.rest[:n]
		r.rest = r.rest[n+2:]
		return c.NewBytes(text)
	case resp.KindDouble:
		if !r.resp3 {
			return c.NewBytes(line)
		}
		x, _ := c.ParseNumber(string(line))
		return field(c, "double", lua.Number(x))
	case resp.KindArray, resp.KindSet, resp.KindMap:
		return r.aggregate(kind, int(n))
	}
	return r.rare(kind, line, int(n))
}

// rare converts the remaining kinds of RESP3, after their first line.
func (r *replyReader) rare(kind resp.Kind, line []byte, n int) lua.Value {
	switch c := r.c; {
	case kind == resp.KindAttribute:
		r.aggregate(resp.KindArray, 2*n)
		return r.value()
	case kind == resp.KindBool && r.resp3:
		return lua.Bool(line[0] == 't')
	case kind == resp.KindBool:
		return lua.Int(strings.IndexByte("ft", line[0]))
	case kind == resp.KindBigNumber && r.resp3:
		return field(c, "big_number", c.NewBytes(line))
	case kind == resp.KindBigNumber:
		return c.NewBytes(line)
	case kind == resp.KindVerbatim:
		format, text, _ := bytes.Cut(r.rest[:n], []byte(":"))
		r.rest = r.rest[n+2:]
		if !r.resp3 {
			return c.NewBytes(text)
		}
		both := field(c, "string", c.NewBytes(text))
		both.Table().SetString("format", c.NewBytes(format))
		return field(c, "verbatim_string", both)
	}
	panic("script: no conversion for a reply of kind " + string(kind))
}

func (r *replyReader) aggregate(kind resp.Kind, n int) lua.Value {
	if kind == resp.KindArray || !r.resp3 {
		if kind == resp.KindMap {
			n *= 2
		}
		t := r.c.NewTable(n, 0)
		for i := range n {
			t.SetInt(i+1, r.value())
		}
		return t.Value()
	}
	t := r.c.NewTable(0, 0)
	if kind == resp.KindSet {
		for range n {
			t.Set(r.value(), lua.Bool(true))
		}
		return field(r.c, "set", t.Value())
	}
	for range n {
		t.Set(r.value(), r.value())
	}
	return field(r.c, "map", t.Value())
}
