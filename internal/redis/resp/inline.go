package resp

// SplitInline splits a line into arguments, with the quoting of redis-cli. Spaces separate
// arguments. Double quotes allow \n \r \t \b \a \xHH, and \ before any other byte. Single
// quotes allow only \'.
//
// It returns false for an unclosed quote, and for a closing quote directly before another
// character. The result does not alias line.
func SplitInline(line []byte) ([][]byte, bool) { return splitInline(line, false) }

// splitInline is [SplitInline]. With joins an argument goes on after a closing quote, as in Valkey.
func splitInline(line []byte, joins bool) ([][]byte, bool) {
	s := splitter{joins: joins, in: line, arena: make([]byte, 0, len(line))}
	var args [][]byte
	for s.skipSpaces() {
		start := len(s.arena)
		if !s.argument() {
			return nil, false
		}
		args = append(args, s.arena[start:len(s.arena):len(s.arena)])
	}
	return args, true
}

type splitter struct {
	joins bool
	in    []byte
	i     int
	arena []byte // as large as in, because an argument is never longer than its quoted form
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// skipSpaces skips to the next argument and reports whether there is one.
func (s *splitter) skipSpaces() bool {
	for s.i < len(s.in) && isSpace(s.in[s.i]) {
		s.i++
	}
	return s.i < len(s.in)
}

// atBoundary reports whether an argument may end here.
func (s *splitter) atBoundary() bool { return s.i == len(s.in) || isSpace(s.in[s.i]) }

// argument appends one argument to the arena. It returns false for invalid quotes.
func (s *splitter) argument() bool {
	for !s.atBoundary() {
		c, closed := s.in[s.i], false
		s.i++
		switch c {
		case '"':
			closed = s.doubleQuoted()
		case '\'':
			closed = s.singleQuoted()
		default:
			s.arena = append(s.arena, c)
			continue
		}
		if !closed || !s.joins && !s.atBoundary() {
			return false
		}
	}
	return true
}

// doubleQuoted appends the text up to the closing double quote and skips the quote.
func (s *splitter) doubleQuoted() bool {
	for s.i < len(s.in) {
		c := s.in[s.i]
		s.i++
		switch {
		case c == '"':
			return true
		case c == '\\' && s.i < len(s.in):
			s.escape()
		default:
			s.arena = append(s.arena, c)
		}
	}
	return false
}

// escape appends the byte for an escape sequence. The backslash is already consumed.
func (s *splitter) escape() {
	c := s.in[s.i]
	s.i++
	switch c {
	case 'n':
		c = '\n'
	case 'r':
		c = '\r'
	case 't':
		c = '\t'
	case 'b':
		c = '\b'
	case 'a':
		c = '\a'
	case 'x':
		if s.i+1 < len(s.in) {
			high, ok1 := hexDigit(s.in[s.i])
			low, ok2 := hexDigit(s.in[s.i+1])
			if ok1 && ok2 {
				c = high<<4 | low
				s.i += 2
			}
		}
	}
	s.arena = append(s.arena, c)
}

func hexDigit(c byte) (byte, bool) {
	switch {
	case c >= '0' && c <= '9':
		return c - '0', true
	case c >= 'a' && c <= 'f':
		return c - 'a' + 10, true
	case c >= 'A' && c <= 'F':
		return c - 'A' + 10, true
	}
	return 0, false
}

// singleQuoted appends the text up to the closing single quote and skips the quote.
func (s *splitter) singleQuoted() bool {
	for s.i < len(s.in) {
		c := s.in[s.i]
		s.i++
		switch {
		case c == '\'':
			return true
		case c == '\\' && s.i < len(s.in) && s.in[s.i] == '\'':
			s.i++
			s.arena = append(s.arena, '\'')
		default:
			s.arena = append(s.arena, c)
		}
	}
	return false
}
