// Package quoted formats the messages of logged commands.
//
// The verb %q of package fmt escapes each character that the Unicode tables of Go do not call printable, and each
// release of Go has more characters. A script may store an error, so members of different builds would differ.
// Here %q escapes only ASCII controls, invalid UTF-8, and a fixed list of invisible characters.
package quoted

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"diskv/internal/release"
)

// invisible has the ranges that control a terminal, break a line, turn the text around, or look like nothing or
// like a space. It belongs to the log format.
var invisible = [][2]rune{
	{0x80, 0xa0}, {0xad, 0xad}, {0x61c, 0x61c}, {0x180e, 0x180e}, {0x2000, 0x200f}, {0x2028, 0x202f}, {0x205f, 0x206f},
	{0x3000, 0x3000}, {0xfeff, 0xfeff}, {0xfff9, 0xfffb}, {0xe0000, 0xe007f},
}

func quote(text string) string {
	var b strings.Builder
	b.WriteByte('"')
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		shown := text[:size]
		if size == 1 || slices.ContainsFunc(invisible, func(span [2]rune) bool { return span[0] <= r && r <= span[1] }) {
			shown = strconv.QuoteToASCII(shown)
			shown = shown[1 : len(shown)-1]
		}
		b.WriteString(shown)
		text = text[size:]
	}
	b.WriteByte('"')
	return b.String()
}

// operand gives a value the fixed meaning of %q.
type operand struct{ value any }

// Format implements [fmt.Formatter].
func (o operand) Format(f fmt.State, verb rune) {
	if verb == 'q' {
		_, _ = f.Write([]byte(quote(fmt.Sprintf(fmt.FormatString(f, 's'), o.value))))
	} else {
		_, _ = fmt.Fprintf(f, fmt.FormatString(f, verb), o.value)
	}
}

// message is an error that also knows its text below [release.FixedQuoting].
type message struct {
	error
	former string
}

func (m *message) Unwrap() error { return m.error }

// Errorf is [fmt.Errorf] with the fixed meaning of %q, which takes a string or bytes. An argument may be a result of Errorf.
func Errorf(format string, args ...any) error {
	fixed, former := slices.Clone(args), slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case *message:
			former[i] = errors.New(arg.former)
		case error:
		default:
			fixed[i] = operand{arg}
			former[i] = formerOperand{arg}
		}
	}
	return &message{fmt.Errorf(format, fixed...), fmt.Errorf(format, former...).Error()}
}

// Sprintf returns the text of [Errorf]. It suits a message that no old log needs again.
func Sprintf(format string, args ...any) string { return Errorf(format, args...).Error() }

// At returns the text that an error has at a feature level.
func At(level release.Level, err error) string {
	if m, ok := err.(*message); ok && level < release.FixedQuoting { //nolint:errorlint // a wrapper has a text of its own
		return m.former
	}
	return err.Error()
}
