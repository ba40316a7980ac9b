package lua

import (
	"fmt"
	"strings"
)

// token is a symbol of the source: its text, or one of the classes below.
type token string

const (
	tokenEnd    token = "<eof>"
	tokenName   token = "<name>"
	tokenString token = "<string>"
	tokenNumber token = "<number>"
)

var keywords = func() map[string]token {
	m := map[string]token{}
	for _, w := range strings.Fields(`and break do else elseif end false for function if in local nil not or
		repeat return then true until while`) {
		m[w] = token(w)
	}
	return m
}()

// lexer splits a source into tokens. The field values describe the current token.
type lexer struct {
	*meter
	source string
	name   string // of the source, in messages
	at     int    // the next byte
	line   int

	token  token
	text   string // of a name or string
	number float64
	start  int // of the token's text
	ended  int // the line of the token before this one

	ahead *lexer // the state after the next token, if it was looked at
}

// syntaxError is the panic of the lexer and the parser.
type syntaxError struct{ text string }

// fail ends parsing with a message about the text near the current token.
func (l *lexer) fail(message string) {
	near := l.source[l.start:l.at]
	if l.token == tokenEnd {
		near = "<eof>"
	}
	l.failNear(message, near)
}

func (l *lexer) failNear(message, near string) {
	if len(near) > 80 {
		near = near[:80] + "..."
	}
	if near != "" {
		message += " near '" + near + "'"
	}
	panic(syntaxError{fmt.Sprintf("%s:%d: %s", l.name, l.line, message)})
}

// advance reads the next token.
func (l *lexer) advance() {
	if l.ahead != nil {
		ended := l.line
		*l = *l.ahead
		l.ended = ended
		return
	}
	l.ended = l.line
	l.scan()
}

// peek returns the token after the current one.
func (l *lexer) peek() token {
	if l.ahead == nil {
		next := *l
		next.scan()
		l.ahead = &next
	}
	return l.ahead.token
}

func (l *lexer) scan() {
	l.reserve(tokenBytes)
	l.spend(l.rules.token)
	l.text = ""
	for l.at < len(l.source) {
		l.pass(2)
		l.start = l.at
		c := l.source[l.at]
		switch {
		case c == '\n' || c == '\r':
			l.newline()
			continue
		case isSpace(c):
			l.at++
			continue
		case isLetter(c) || c == '_':
			for l.at < len(l.source) && (isLetter(l.source[l.at]) || isDigit(l.source[l.at]) || l.source[l.at] == '_') {
				l.pass(1)
				l.at++
			}
			l.text = l.source[l.start:l.at]
			l.token = tokenName
			if k, ok := keywords[l.text]; ok {
				l.token = k
			}
			return
		case isDigit(c) || c == '.' && isDigit(l.byteAt(1)):
			l.scanNumber()
			return
		case c == '"' || c == '\'':
			l.scanString(c)
			return
		case c == '-' && l.byteAt(1) == '-':
			l.at += 2
			if level := l.bracket(); level >= 0 {
				l.long(level, "unfinished long comment")
			} else {
				for l.at < len(l.source) && l.source[l.at] != '\n' && l.source[l.at] != '\r' {
					l.pass(1)
					l.at++
				}
			}
			continue
		case c == '[':
			if level := l.bracket(); level >= 0 {
				l.text = l.long(level, "unfinished long string")
				l.token = tokenString
				return
			} else if l.byteAt(1) == '=' {
				l.failNear("invalid long string delimiter", l.source[l.start:l.at+1])
			}
		}
		l.scanSymbol()
		return
	}
	l.start = l.at
	l.token = tokenEnd
}

func (l *lexer) byteAt(offset int) byte {
	if l.at+offset < len(l.source) {
		return l.source[l.at+offset]
	}
	return 0
}

// newline passes \n, \r, \r\n or \n\r and counts one line.
func (l *lexer) newline() {
	c := l.source[l.at]
	l.at++
	if d := l.byteAt(0); l.at < len(l.source) && (d == '\n' || d == '\r') && d != c {
		l.at++
	}
	l.line++
}

func (l *lexer) scanSymbol() {
	rest := l.source[l.at:]
	for _, s := range [...]token{"...", "..", "==", "~=", "<=", ">="} {
		if strings.HasPrefix(rest, string(s)) {
			l.token = s
			l.at += len(s)
			return
		}
	}
	l.token = token(rest[:1])
	l.at++
}

func (l *lexer) scanNumber() {
	for l.at < len(l.source) && (isDigit(l.source[l.at]) || l.source[l.at] == '.') {
		l.pass(1)
		l.at++
	}
	if c := l.byteAt(0); c == 'e' || c == 'E' {
		l.at++
		if c := l.byteAt(0); c == '+' || c == '-' {
			l.at++
		}
	}
	for l.at < len(l.source) && (isLetter(l.source[l.at]) || isDigit(l.source[l.at]) || l.source[l.at] == '_') {
		l.pass(1)
		l.at++
	}
	n, ok := l.parseNumber(l.source[l.start:l.at])
	if !ok {
		l.failNear("malformed number", l.source[l.start:l.at])
	}
	l.token, l.number = tokenNumber, n
}

// bracket passes the start of a long bracket and returns its level, or passes
// nothing and returns -1.
func (l *lexer) bracket() int {
	if l.byteAt(0) != '[' {
		return -1
	}
	level := 0
	for l.byteAt(1+level) == '=' {
		level++
	}
	if l.byteAt(1+level) != '[' {
		return -1
	}
	l.at += level + 2
	return level
}

// long reads the text up to the end of a long bracket.
func (l *lexer) long(level int, unfinished string) string {
	if l.at < len(l.source) && (l.source[l.at] == '\n' || l.source[l.at] == '\r') {
		l.newline()
	}
	end := "]" + strings.Repeat("=", level) + "]"
	var b strings.Builder
	for l.at < len(l.source) {
		l.pass(2)
		switch c := l.source[l.at]; {
		case c == ']' && strings.HasPrefix(l.source[l.at:], end):
			l.at += len(end)
			return b.String()
		case c == '\n' || c == '\r':
			l.newline()
			b.WriteByte('\n')
		default:
			b.WriteByte(c)
			l.at++
		}
	}
	l.failNear(unfinished, "<eof>")
	return ""
}

func (l *lexer) scanString(quote byte) {
	var b strings.Builder
	l.at++
	for {
		l.pass(2)
		if l.at >= len(l.source) {
			l.failNear("unfinished string", "<eof>")
		}
		c := l.source[l.at]
		switch c {
		case quote:
			l.at++
			l.token, l.text = tokenString, b.String()
			return
		case '\n', '\r':
			l.failNear("unfinished string", l.source[l.start:l.at])
		case '\\':
			l.at++
			l.escape(&b)
		default:
			b.WriteByte(c)
			l.at++
		}
	}
}

// escape reads the text after a backslash.
func (l *lexer) escape(b *strings.Builder) {
	if l.at >= len(l.source) {
		return // the caller reports the unfinished string
	}
	c := l.source[l.at]
	if c == '\n' || c == '\r' {
		l.newline()
		b.WriteByte('\n')
		return
	}
	if isDigit(c) {
		n := 0
		for i := 0; i < 3 && isDigit(l.byteAt(0)); i++ {
			n = n*10 + int(l.source[l.at]-'0')
			l.at++
		}
		if n > 255 {
			l.failNear("escape sequence too large", l.source[l.start:l.at])
		}
		b.WriteByte(byte(n))
		return
	}
	l.at++
	if i := strings.IndexByte("abfnrtv", c); i >= 0 {
		c = "\a\b\f\n\r\t\v"[i]
	}
	b.WriteByte(c)
}
