package main

import (
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"diskv/tests/support/process"
)

// toolOutput is what a tool has printed.
type toolOutput struct {
	app        *app
	line, text string
}

// tool runs a command line such as "diskvctl status" with the programs of the members' build. It must succeed.
func (a *app) tool(line string, more ...string) toolOutput {
	text, err := a.tryTool(nil, line, more...)
	a.must(err)
	return toolOutput{a, line, text}
}

// tryTool runs a tool with further environment variables, and counts its CPU time. It talks to the members of the stage.
func (a *app) tryTool(variables []string, line string, more ...string) (string, error) {
	dir, err := filepath.Abs(a.stage.build.dir)
	a.must(err)
	variables = append(variables, "DISKV_ADDR="+strings.Join(a.stage.group.Public, ","))
	before := cpuOfEndedChildren()
	text, err := process.Programs(dir).RunWith(a.ctx, variables, line, more...)
	a.meter.tools += cpuOfEndedChildren() - before
	return text, err
}

// says fails unless the output has a text.
func (o toolOutput) says(text string) {
	if !strings.Contains(o.text, text) {
		o.app.abort("%s has not printed %q, but %.200q", o.line, text, o.text)
	}
}

// cpuOfEndedChildren returns the CPU time of all child processes that have ended.
func cpuOfEndedChildren() time.Duration {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &usage) // it fails only for wrong arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
