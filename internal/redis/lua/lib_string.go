package lua

import "strings"

func (vm *VM) openString() {
	lib := vm.Library("string")
	for _, f := range []struct {
		name string
		run  func(*Call)
	}{
		{"byte", stringByte}, {"char", stringChar}, {"dump", stringDump}, {"find", stringFind}, {"format", stringFormat},
		{"gfind", stringGmatch}, {"gmatch", stringGmatch}, {"gsub", stringGsub}, {"len", stringLen},
		{"lower", stringLower}, {"match", stringMatch}, {"rep", stringRep}, {"reverse", stringReverse},
		{"sub", stringSub}, {"upper", stringUpper},
	} {
		lib.Register(f.name, f.run)
	}
	vm.strings = vm.NewTable(0, 1)
	vm.strings.SetString("__index", lib.Value())
}

func stringLen(c *Call) { c.Push(Int(len(c.String(1)))) }

// stringDump returns the signature of a binary chunk and the function's address. There is no
// bytecode to add, and Redis loads no binary chunk either.
func stringDump(c *Call) {
	if c.Function(1).proto == nil {
		c.Errorf("unable to dump given function")
	}
	address, _ := c.ToString(c.Arg(1)).Str()
	c.PushString("\x1bLuaQ" + address)
}

func stringSub(c *Call) {
	s := c.String(1)
	first, last := max(startOf(c.Int(2), len(s)), 1), min(startOf(c.OptionalInt(3, -1), len(s)), len(s))
	if first > last {
		c.Push(String(""))
		return
	}
	c.Push(c.NewString(s[first-1 : last]))
}

func stringByte(c *Call) {
	s := c.String(1)
	first := startOf(c.OptionalInt(2, 1), len(s))
	last := min(startOf(c.OptionalInt(3, first), len(s)), len(s))
	first = max(first, 1)
	if first > last {
		return
	}
	if last-first >= maxResults {
		c.Errorf("string slice too long")
	}
	c.Charge(last-first, 0)
	for _, b := range []byte(s[first-1 : last]) {
		c.Push(Int(int(b)))
	}
}

func stringChar(c *Call) {
	c.Charge(1, c.Len())
	b := make([]byte, c.Len())
	for i := range b {
		n := c.Int(i + 1)
		if n < 0 || n > 255 {
			c.ArgError(i+1, "invalid value")
		}
		b[i] = byte(n)
	}
	c.PushString(string(b))
}

func stringRep(c *Call) {
	s, n := c.String(1), c.Int(2)
	if n <= 0 || s == "" {
		c.Push(String(""))
		return
	}
	const beyondAnyBudget = 1 << 58
	size := min(n, beyondAnyBudget/len(s)) * len(s)
	c.vm.steps(4)
	c.vm.chargeText(size)
	block := strings.Repeat(s, min(n, max(pieceBytes/len(s), 1)))
	if len(block) == size {
		c.Push(c.vm.named(block))
		return
	}
	var b strings.Builder
	c.vm.growBuilder(&b, size)
	for b.Len() < size {
		c.vm.write(&b, block[:min(len(block), size-b.Len())])
	}
	c.Push(c.vm.named(b.String()))
}

func stringReverse(c *Call) {
	s := c.String(1)
	c.mapBytes(s, func(i int) byte { return s[len(s)-1-i] })
}

func stringLower(c *Call) {
	s := c.String(1)
	c.mapBytes(s, func(i int) byte {
		if s[i] >= 'A' && s[i] <= 'Z' {
			return s[i] + 32
		}
		return s[i]
	})
}

func stringUpper(c *Call) {
	s := c.String(1)
	c.mapBytes(s, func(i int) byte {
		if s[i] >= 'a' && s[i] <= 'z' {
			return s[i] - 32
		}
		return s[i]
	})
}

func (c *Call) mapBytes(s string, f func(int) byte) {
	c.vm.chargeText(len(s))
	c.vm.spend(len(s)>>3*c.vm.rules.step + len(s))
	var b strings.Builder
	c.vm.growBuilder(&b, len(s))
	for i := range len(s) {
		c.vm.pass(2)
		b.WriteByte(f(i))
	}
	c.Push(c.vm.named(b.String()))
}

func stringGmatch(c *Call) {
	s, p := c.String(1), c.String(2)
	from := 0
	c.pushClosure(func(c *Call) {
		m := c.matcher(s, p)
		for ; from <= len(s); from++ {
			if end := m.begin(from, 0); end >= 0 {
				start := from
				from = end
				if end == start {
					from++
				}
				m.push(start, end, true)
				return
			}
		}
	}, c.Arg(1), c.Arg(2))
}

func stringGsub(c *Call) {
	s, p, by := c.String(1), c.String(2), c.Arg(3)
	switch by.Kind() {
	case KindString, KindNumber, KindTable, KindFunction:
	default:
		c.ArgError(3, "string/function/table expected")
	}
	most := c.OptionalInt(4, len(s)+1)
	anchor := strings.HasPrefix(p, "^")
	first := 0
	if anchor {
		first = 1
	}
	m := c.matcher(s, p)
	b := c.NewBuffer()
	at, n := 0, 0
	for n < most {
		end := m.begin(at, first)
		if end >= 0 {
			n++
			m.replace(b, at, end, by)
		}
		if end > at {
			at = end
		} else if at < len(s) {
			b.Add(s[at : at+1])
			at++
		} else {
			break
		}
		if anchor {
			break
		}
	}
	b.Add(s[at:])
	c.Push(b.Value())
	c.Push(Int(n))
}

// replace adds the replacement of one match.
func (m *matcher) replace(b *Buffer, start, end int, by Value) {
	c := m.c
	var v Value
	switch by.ref.(type) {
	case *Function:
		th := c.thread
		base := th.top
		m.push(start, end, true)
		args := th.stack[base:th.top]
		th.top = base
		v = c.Invoke(by, args...)
	case *Table:
		v = c.index(by, m.value(0, start, end), nil, c.line)
	default:
		text, _ := c.vm.toText(by)
		for i := 0; i < len(text); i++ {
			next := strings.IndexByte(text[i:], '%')
			if next < 0 {
				b.Add(text[i:])
				return
			}
			b.Add(text[i : i+next])
			i += next + 1
			switch {
			case i >= len(text):
				b.Add("\x00") // the reference adds the end of its string
			case !isDigit(text[i]):
				b.Add(text[i : i+1])
			case text[i] == '0':
				b.Add(m.s[start:end])
			default:
				s, _ := c.vm.toText(m.value(int(text[i]-'1'), start, end))
				b.Add(s)
			}
		}
		return
	}
	if !v.Truth() {
		b.Add(m.s[start:end])
		return
	}
	s, ok := c.vm.toText(v)
	if !ok {
		c.Errorf("invalid replacement value (a %s)", v.Kind())
	}
	b.Add(s)
}
