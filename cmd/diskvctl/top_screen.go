package main

import (
	"cmp"
	"io"
	"math"
	"os"
	"strings"

	"golang.org/x/term"

	"diskv/cmd/internal/cli"
)

// screen is a terminal that top owns.
type screen struct {
	in, out *os.File
	before  *term.State
}

// Control sequences of terminals.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l" // the alternate screen, without a cursor
	leaveScreen = "\x1b[?25h\x1b[?1049l"
	cursorHome  = "\x1b[H"
	eraseLine   = "\x1b[K"
	inverse     = "\x1b[7m"
	plainText   = "\x1b[m"
	controlC    = 3
)

// openScreen returns nil unless both streams are a terminal. The keys q and Ctrl-C call quit.
func openScreen(in io.Reader, out io.Writer, quit func()) *screen {
	s := &screen{}
	s.in, _ = in.(*os.File)
	s.out, _ = out.(*os.File)
	if s.in == nil || s.out == nil || !term.IsTerminal(int(s.out.Fd())) {
		return nil
	}
	var err error
	s.before, err = term.MakeRaw(int(s.in.Fd()))
	if err != nil {
		return nil
	}
	go func() {
		defer quit()
		for key := []byte{0}; key[0] != 'q' && key[0] != controlC; {
			if _, err := s.in.Read(key); err != nil {
				return
			}
		}
	}()
	_, _ = s.out.WriteString(enterScreen) // draw meets the same error
	return s
}

func (s *screen) close() {
	_, _ = s.out.WriteString(leaveScreen)
	_ = term.Restore(int(s.in.Fd()), s.before)
}

// draw replaces the content of the screen. A line after an empty one is a heading.
func (s *screen) draw(content func(height int) []string) error {
	width, height, _ := term.GetSize(int(s.out.Fd()))
	width, height = cmp.Or(width, 80), cmp.Or(height, 24)
	lines, rows := content(height-1), make([]string, height)
	for i, line := range lines[:min(len(lines), height-1)] {
		rows[i] = clip(cli.Escape(line), width)
		if i > 0 && lines[i-1] == "" {
			rows[i] = inverse + rows[i] + plainText
		}
	}
	footer := "q: quit"
	if len(content(math.MaxInt)) >= height {
		footer += "; a taller window shows more"
	}
	rows[height-1] = clip(footer, width)
	_, err := s.out.WriteString(cursorHome + eraseLine + strings.Join(rows, "\r\n"+eraseLine))
	return err
}

// clip marks the end of a line that is too long, so that a part of a number misleads nobody.
func clip(line string, width int) string {
	if runes := []rune(line); len(runes) > width {
		return string(runes[:width-1]) + ">"
	}
	return line
}
