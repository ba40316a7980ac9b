package replay

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

const watchEvery = 250 * time.Millisecond

// watch checks the processes until ctx ends. It reports a process that has ended on its
// own, a broken invariant in the output, and a long time without any reply.
func (r *run) watch(ctx context.Context) {
	read := make([]int64, r.members()) // position in the output of each process
	for {
		for _, p := range r.parts {
			p.budget.eachWhole(func(i int) {
				if m := p.group.Members[i]; !m.Running() && ctx.Err() == nil {
					r.violate(Violation{Kind: "process", Text: fmt.Sprintf("%s has ended by itself:\n%s", p.member(i), tail(m.Output()))})
				}
			})
			for i := range p.group.Members {
				r.violateAlarms(p, i, &read[p.first+i])
			}
		}
		if silent := r.tally.silent(r.now()); silent > r.o.Patience {
			r.violate(Violation{Kind: "service", Text: fmt.Sprintf("nobody was answered for %v", silent)})
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(watchEvery):
		}
	}
}

// alarms are strings that no process may print.
var alarms = [][]byte{[]byte("panic:"), []byte("invariant"), []byte("fatal error:"), []byte("DATA RACE")}

// violateAlarms checks the new output of a process.
func (r *run) violateAlarms(p *part, member int, read *int64) {
	f, err := os.Open(p.output(member))
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.NewSectionReader(f, *read, 1<<30))
	if err != nil {
		return
	}
	end := bytes.LastIndexByte(b, '\n') + 1
	*read += int64(end)
	for _, a := range alarms {
		if at := bytes.Index(b[:end], a); at >= 0 {
			line := b[bytes.LastIndexByte(b[:at], '\n')+1:]
			r.violate(Violation{Kind: "process", Text: fmt.Sprintf("%s: %s", p.member(member), line[:min(len(line), 3000)])})
		}
	}
}

// output returns the path of a member's output.
func (p *part) output(member int) string {
	return filepath.Join(p.dir, fmt.Sprintf("member-%d.log", member))
}
