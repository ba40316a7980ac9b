package admin

import "time"

// A follower may acknowledge a write before another member has applied it, even the leader.
// So a command that reads the state of its own member first catches up with the group.

const (
	// briefly is the wait of a command that reports numbers. Monitors need it most when the
	// group is in trouble.
	briefly = 100 * time.Millisecond
	// patiently is the wait of a command that reads or saves the data.
	patiently = time.Second
)

// caughtUp returns a handler that sees all acknowledged writes, unless they take longer than
// limit to arrive.
func caughtUp(limit time.Duration, run Handler) Handler {
	return func(s *Service, c Conn, args [][]byte) {
		s.catchUp(limit)
		run(s, c, args)
	}
}

func (s *Service) catchUp(limit time.Duration) {
	if v := s.Router.View(); v.Known && (v.Leading || v.Serving) && !v.Alone() && !s.opts.Shardmaster() {
		s.Host.CatchUp(limit)
	}
}

// withCurrentData makes INFO catch up before the sections about data.
func withCurrentData(info Command) []Command {
	run := info.Run
	info.Run = func(s *Service, c Conn, args [][]byte) {
		var sections []string
		for _, arg := range args[1:] {
			sections = append(sections, string(arg))
		}
		if selects(sections, "keyspace") || selects(sections, "memory") {
			s.catchUp(briefly)
		}
		run(s, c, args)
	}
	return []Command{info}
}
