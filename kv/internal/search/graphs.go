package search

import (
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/search/index"
)

// GraphTask is some work on the graphs of one index, which no other member knows (index/graphs.go). The owner of the set gives it to another
// goroutine, and takes the next one after [GraphTask.Finish]. A set whose tasks nobody runs is right too, because it scans.
type GraphTask struct {
	set     *Set
	builder *index.GraphBuilder
	index   index.Index
}

// GraphTask returns nil if all graphs are up to date. The indexes take turns. No command may be running.
func (s *Set) GraphTask() *GraphTask {
	for i := 0; s.graphsDue && i < len(s.list); i++ {
		s.graphTurn = (s.graphTurn + 1) % len(s.list)
		if e := s.list[s.graphTurn]; e.builder != nil && !e.index.GraphsAreEven() {
			s.writer.Editor.Share()
			return &GraphTask{set: s, builder: e.builder, index: e.index}
		}
	}
	s.graphsDue = false
	return nil
}

// Run works on any goroutine. It calls more after each short step, and ends soon after a false.
func (t *GraphTask) Run(more func() bool) { t.index.Graphs = t.builder.Follow(&t.index, more) }

// Finish lets the following searches use the result, unless the index is gone. No command may be running.
func (t *GraphTask) Finish() {
	s := t.set
	if i := slices.IndexFunc(s.list, func(e *entry) bool { return e.builder == t.builder }); i >= 0 {
		s.list = slices.Clone(s.list)
		s.list[i] = new(*s.list[i])
		s.list[i].index.Graphs = t.index.Graphs
	}
}

// mayApproximate reports whether the reply and the work of a call may differ between members. The work of a script decides on its outcome.
func mayApproximate(c *command.Call) bool { return !c.Logged && !c.InScript }
