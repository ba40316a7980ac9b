package lua

import "strings"

// matcher matches one pattern as the reference does.
type matcher struct {
	c        *Call
	s, p     string
	captures []capture
	space    [4]capture
}

// capture is a part of the subject. Open captures have no length yet.
type capture struct{ start, length int }

const (
	openCapture     = -1
	positionCapture = -2
	maxCaptures     = 32
	matchWeight     = 256 // bytes of Go's stack for a level of match
)

func (c *Call) matcher(s, p string) *matcher {
	c.vm.chargeAt(c.vm.rules.matcher, 2, matcherBytes)
	m := &matcher{c: c, s: s, p: p}
	m.captures = m.space[:0]
	return m
}

// tick charges the look at one character, which is less than a step.
func (m *matcher) tick() { m.c.vm.spend(m.c.vm.rules.tick) }

// begin matches at a position of the subject and returns the end, or -1.
func (m *matcher) begin(s, p int) int {
	m.captures = m.captures[:0]
	m.c.vm.steps(1)
	return m.match(s, p)
}

func (m *matcher) match(s, p int) int {
	m.tick()
	m.c.thread.descend(matchWeight)
	end := m.run(s, p)
	m.c.thread.native -= matchWeight
	return end
}

func (m *matcher) run(s, p int) int {
	for {
		m.tick()
		if p == len(m.p) {
			return s
		}
		switch m.p[p] {
		case '(':
			if p+1 < len(m.p) && m.p[p+1] == ')' {
				return m.open(s, p+2, positionCapture)
			}
			return m.open(s, p+1, openCapture)
		case ')':
			return m.close(s, p+1)
		case '$':
			if p+1 == len(m.p) {
				if s == len(m.s) {
					return s
				}
				return -1
			}
		case '%':
			if p+1 < len(m.p) {
				switch d := m.p[p+1]; {
				case d == 'b':
					s = m.balance(s, p+2)
					if s < 0 {
						return -1
					}
					p += 4
					continue
				case d == 'f':
					p += 2
					if p >= len(m.p) || m.p[p] != '[' {
						m.c.Errorf("missing '[' after '%%f' in pattern")
					}
					end := m.classEnd(p)
					if m.inSet(m.at(s-1), p, end-1) || !m.inSet(m.at(s), p, end-1) {
						return -1
					}
					p = end
					continue
				case isDigit(d):
					s = m.repeated(s, d)
					if s < 0 {
						return -1
					}
					p += 2
					continue
				}
			}
		}
		end := m.classEnd(p)
		fits := s < len(m.s) && m.single(m.s[s], p, end)
		next := byte(0)
		if end < len(m.p) {
			next = m.p[end]
		}
		switch next {
		case '?':
			if fits {
				if r := m.match(s+1, end+1); r >= 0 {
					return r
				}
			}
			p = end + 1
		case '*':
			return m.longest(s, p, end)
		case '+':
			if !fits {
				return -1
			}
			return m.longest(s+1, p, end)
		case '-':
			return m.shortest(s, p, end)
		default:
			if !fits {
				return -1
			}
			s++
			p = end
		}
	}
}

// at returns a byte of the subject; there is a zero at both ends.
func (m *matcher) at(i int) byte {
	if i < 0 || i >= len(m.s) {
		return 0
	}
	return m.s[i]
}

func (m *matcher) longest(s, p, end int) int {
	n := 0
	for s+n < len(m.s) && m.single(m.s[s+n], p, end) {
		n++
	}
	for ; n >= 0; n-- {
		if r := m.match(s+n, end+1); r >= 0 {
			return r
		}
	}
	return -1
}

func (m *matcher) shortest(s, p, end int) int {
	for {
		if r := m.match(s, end+1); r >= 0 {
			return r
		}
		if s >= len(m.s) || !m.single(m.s[s], p, end) {
			return -1
		}
		s++
	}
}

func (m *matcher) open(s, p, kind int) int {
	if len(m.captures) >= maxCaptures {
		m.c.Errorf("too many captures")
	}
	m.captures = append(m.captures, capture{s, kind})
	r := m.match(s, p)
	if r < 0 {
		m.captures = m.captures[:len(m.captures)-1]
	}
	return r
}

func (m *matcher) close(s, p int) int {
	for i := len(m.captures) - 1; i >= 0; i-- {
		m.tick()
		if m.captures[i].length == openCapture {
			m.captures[i].length = s - m.captures[i].start
			r := m.match(s, p)
			if r < 0 {
				m.captures[i].length = openCapture
			}
			return r
		}
	}
	m.c.Errorf("invalid pattern capture")
	return -1
}

// repeated matches %1 to %9.
func (m *matcher) repeated(s int, digit byte) int {
	i := int(digit) - '1'
	if i < 0 || i >= len(m.captures) || m.captures[i].length == openCapture {
		m.c.Errorf("invalid capture index")
	}
	k := m.captures[i]
	n := k.length
	if n == positionCapture {
		return -1
	}
	m.c.vm.chargeCompare(n)
	if len(m.s)-s >= n && m.s[k.start:k.start+n] == m.s[s:s+n] {
		return s + n
	}
	return -1
}

// balance matches %bxy.
func (m *matcher) balance(s, p int) int {
	if p+1 >= len(m.p) {
		m.c.Errorf("unbalanced pattern")
	}
	if s >= len(m.s) || m.s[s] != m.p[p] {
		return -1
	}
	depth := 1
	for s++; s < len(m.s); s++ {
		m.tick()
		switch m.s[s] {
		case m.p[p+1]:
			depth--
			if depth == 0 {
				return s + 1
			}
		case m.p[p]:
			depth++
		}
	}
	return -1
}

// classEnd returns the end of the single character class at p.
func (m *matcher) classEnd(p int) int {
	c := m.p[p]
	p++
	if c == '%' {
		if p >= len(m.p) {
			m.c.Errorf("malformed pattern (ends with '%%')")
		}
		return p + 1
	}
	if c == '[' {
		if p < len(m.p) && m.p[p] == '^' {
			p++
		}
		for first := true; first || m.p[p] != ']'; first = false {
			m.tick()
			if p >= len(m.p) {
				break
			}
			p++
			if m.p[p-1] == '%' && p < len(m.p) {
				p++
			}
			if p >= len(m.p) {
				break
			}
		}
		if p >= len(m.p) {
			m.c.Errorf("malformed pattern (missing ']')")
		}
		return p + 1
	}
	return p
}

func (m *matcher) single(c byte, p, end int) bool {
	m.tick()
	switch m.p[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.p[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return m.p[p] == c
}

// inSet matches a set from its [ to its ].
func (m *matcher) inSet(c byte, p, last int) bool {
	want := true
	if m.p[p+1] == '^' {
		want = false
		p++
	}
	for p++; p < last; p++ {
		m.tick()
		switch {
		case m.p[p] == '%':
			p++
			if inClass(c, m.p[p]) {
				return want
			}
		case m.p[p+1] == '-' && p+2 < last:
			p += 2
			if m.p[p-2] <= c && c <= m.p[p] {
				return want
			}
		case m.p[p] == c:
			return want
		}
	}
	return !want
}

func inClass(c, class byte) bool {
	var in bool
	switch class | 0x20 {
	case 'a':
		in = isLetter(c)
	case 'c':
		in = c < ' ' || c == 127
	case 'd':
		in = isDigit(c)
	case 'l':
		in = c >= 'a' && c <= 'z'
	case 'p':
		in = c > ' ' && c < 127 && !isLetter(c) && !isDigit(c)
	case 's':
		in = isSpace(c)
	case 'u':
		in = c >= 'A' && c <= 'Z'
	case 'w':
		in = isLetter(c) || isDigit(c)
	case 'x':
		in = isHexDigit(c)
	case 'z':
		in = c == 0
	default:
		return class == c
	}
	if !isLetter(class) {
		return class == c
	}
	return in == (class >= 'a')
}

// value returns a capture, or the whole match if there is none.
func (m *matcher) value(i, start, end int) Value {
	if i >= len(m.captures) {
		if i > 0 {
			m.c.Errorf("invalid capture index")
		}
		return m.c.NewString(m.s[start:end])
	}
	k := m.captures[i]
	switch k.length {
	case openCapture:
		m.c.Errorf("unfinished capture")
	case positionCapture:
		return Int(k.start + 1)
	}
	return m.c.NewString(m.s[k.start : k.start+k.length])
}

// push adds all captures to the results, or the whole match.
func (m *matcher) push(start, end int, whole bool) {
	n := len(m.captures)
	if n == 0 && whole {
		n = 1
	}
	for i := range n {
		m.c.Push(m.value(i, start, end))
	}
}

func stringFind(c *Call)  { c.find(true) }
func stringMatch(c *Call) { c.find(false) }

func (c *Call) find(positions bool) {
	s, p := c.String(1), c.String(2)
	from := startOf(c.OptionalInt(3, 1), len(s)) - 1
	if from < 0 {
		from = 0
	} else if from > len(s) {
		from = len(s)
	}
	c.Charge(2+len(p)>>2, 0)
	if positions && (c.Arg(4).Truth() || !strings.ContainsAny(p, "^$*+?.([%-")) {
		i := c.search(s[from:], p)
		if i < 0 {
			c.Push(Nil)
			return
		}
		c.Push(Int(from + i + 1))
		c.Push(Int(from + i + len(p)))
		return
	}
	m := c.matcher(s, p)
	anchor := strings.HasPrefix(p, "^")
	first := 0
	if anchor {
		first = 1
	}
	for ; from <= len(s); from++ {
		if end := m.begin(from, first); end >= 0 {
			if positions {
				c.Push(Int(from + 1))
				c.Push(Int(end))
			}
			m.push(from, end, !positions)
			return
		}
		if anchor {
			break
		}
	}
	c.Push(Nil)
}

// search is strings.Index with a price for each attempt, because the worst case is
// quadratic.
func (c *Call) search(s, text string) int {
	if text == "" {
		return 0
	}
	for at := 0; ; at++ {
		skip := strings.IndexByte(s[at:], text[0])
		if skip < 0 {
			c.vm.chargeCompare(len(s) - at)
			return -1
		}
		c.vm.chargeCompare(skip + len(text))
		at += skip
		if strings.HasPrefix(s[at:], text) {
			return at
		}
	}
}

// startOf turns a position that may count from the end into one from the start.
func startOf(i, length int) int {
	if i >= 0 {
		return i
	}
	if -i > length {
		return 0
	}
	return length + i + 1
}
