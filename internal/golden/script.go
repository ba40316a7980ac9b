package golden

import (
	"fmt"
	"strconv"
	"strings"
)

// Script is a named list of commands and their replies. In a text file, each reply follows
// its command on an indented line:
//
//	== set and get
//	SET k v
//		+OK
//	GET k
//		$1|v
//
// A mark and a space before a command relax the comparison of its reply. The mark ~ means
// that the reply depends on the time, and ? that its elements have any order.
type Script struct {
	Name  string
	Steps []Step
}

// Step is a command of a script with its reply.
type Step struct {
	Mark  byte // 0 if there is none
	Line  string
	Reply string // as written in the file
}

// ParseScripts parses scripts. It panics on invalid text, because the text is part of a
// test.
func ParseScripts(text string) []Script {
	var all []Script
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		name, begins := strings.CutPrefix(line, "== ")
		reply, replies := strings.CutPrefix(line, "\t")
		switch {
		case line == "":
		case begins:
			all = append(all, Script{Name: name})
		case len(all) == 0:
			panic(fmt.Sprintf("%q precedes the first script", line))
		case replies:
			steps := all[len(all)-1].Steps
			steps[len(steps)-1].Reply = reply
		default:
			s := &all[len(all)-1]
			step := Step{Line: line}
			if strings.HasPrefix(line, "~ ") || strings.HasPrefix(line, "? ") {
				step = Step{Mark: line[0], Line: line[2:]}
			}
			s.Steps = append(s.Steps, step)
		}
	}
	return all
}

// FormatScripts is the inverse of [ParseScripts].
func FormatScripts(all []Script) string {
	var b strings.Builder
	for i, s := range all {
		if i > 0 {
			b.WriteByte('\n')
		}
		fmt.Fprintf(&b, "== %s\n", s.Name)
		for _, step := range s.Steps {
			if step.Mark != 0 {
				fmt.Fprintf(&b, "%c ", step.Mark)
			}
			fmt.Fprintf(&b, "%s\n\t%s\n", step.Line, step.Reply)
		}
	}
	return b.String()
}

// OneLine formats a RESP reply in one line. Each line break becomes |, except the last one,
// which disappears. Unprintable bytes are escaped.
func OneLine(reply string) string {
	s := strings.ReplaceAll(strings.TrimSuffix(reply, "\r\n"), "\r\n", "|")
	s = strconv.QuoteToASCII(s)
	return strings.ReplaceAll(s[1:len(s)-1], `\"`, `"`)
}
