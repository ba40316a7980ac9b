// Summary reads the output of go test -json. It prints each package's result and the output of failed
// tests, like go test. At the end it lists the skipped tests by their reasons, which go test hides.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if err := summarize(os.Stdout, os.Stdin); err != nil {
		log.Fatalf("read the output of go test -json: %v", err)
	}
}

// event is a line of the input; see go doc test2json.
type event struct{ Action, Package, Test, Output string }

type summary struct {
	out     io.Writer
	running map[string][]string // the output of each unfinished test, by "package test"
	skipped map[string][]string // tests, by reason
}

func summarize(out io.Writer, in io.Reader) error {
	s := summary{out: out, running: map[string][]string{}, skipped: map[string][]string{}}
	events := json.NewDecoder(in)
	for {
		var e event
		err := events.Decode(&e)
		switch {
		case errors.Is(err, io.EOF):
			s.printSkipped()
			return nil
		case err != nil:
			return err
		case e.Test == "":
			s.handlePackage(e)
		default:
			s.handleTest(e)
		}
	}
}

func (s *summary) print(texts ...string) { _, _ = io.WriteString(s.out, strings.Join(texts, "")) }

func (s *summary) handlePackage(e event) {
	if e.Output != "PASS\n" {
		s.print(e.Output)
	}
	if e.Action != "fail" {
		return
	}
	// A crash or a timeout is in the output of a test that has no result.
	for _, name := range slices.Sorted(maps.Keys(s.running)) {
		if strings.HasPrefix(name, e.Package+" ") {
			s.print("--- UNFINISHED: ", name, "\n")
			s.print(s.running[name]...)
		}
	}
}

func (s *summary) handleTest(e event) {
	name := e.Package + " " + e.Test
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			s.running[name] = append(s.running[name], e.Output)
		}
	case "pass":
		delete(s.running, name)
	case "fail":
		s.print(s.running[name]...)
		delete(s.running, name)
	case "skip":
		reason := lastMessage(s.running[name])
		s.skipped[reason] = append(s.skipped[reason], name)
		delete(s.running, name)
	}
}

var message = regexp.MustCompile(`^ +\S+\.go:\d+: (.+)`)

// lastMessage returns the first line of the last message that a test has logged.
func lastMessage(output []string) string {
	for _, line := range slices.Backward(output) {
		if found := message.FindStringSubmatch(line); found != nil {
			return found[1]
		}
	}
	return "no reason given"
}

func (s *summary) printSkipped() {
	for _, reason := range slices.Sorted(maps.Keys(s.skipped)) {
		s.print("\nLeft out: ", reason, "\n")
		for _, name := range slices.Sorted(slices.Values(s.skipped[reason])) {
			s.print("    ", name, "\n")
		}
	}
}
