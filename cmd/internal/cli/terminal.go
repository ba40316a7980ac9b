package cli

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/term"
)

// TerminalWidth returns the number of columns of the terminal w. ok is false if w is not a
// terminal.
func TerminalWidth(w io.Writer) (columns int, ok bool) {
	f, isFile := w.(*os.File)
	if !isFile {
		return 0, false
	}
	columns, _, err := term.GetSize(int(f.Fd()))
	return columns, err == nil
}

func isTerminal(w io.Writer) bool {
	_, ok := TerminalWidth(w)
	return ok
}

// Escape replaces the characters that could control a terminal, except for line feeds and tabs.
// JSON stays valid and keeps its meaning.
func Escape(text string) string {
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&out, `\x%02x`, text[0])
		case r == '\n' || r == '\t' || strconv.IsGraphic(r):
			out.WriteRune(r)
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&out, `\u%04x`, unit)
			}
		}
		text = text[size:]
	}
	return out.String()
}

// escaping is a terminal that receives only text. A write must not end within a character.
type escaping struct{ terminal io.Writer }

func (e escaping) Write(b []byte) (int, error) {
	if _, err := io.WriteString(e.terminal, Escape(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// TextOnly applies [Escape] to the writes to a terminal. Pipes and files keep every byte.
func TextOnly(w io.Writer) io.Writer {
	if isTerminal(w) {
		return escaping{w}
	}
	return w
}

// Text returns a client's key or value for one line of output. A terminal gets it in quotes, with
// the escapes of Go, unless it is plain text.
func (p *Program) Text(s string) string {
	plain := utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsGraphic(r) })
	if plain || !isTerminal(p.Out) {
		return s
	}
	return strconv.QuoteToGraphic(s)
}
