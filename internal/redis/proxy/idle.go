package proxy

// A member knows a connection only by its link. Without one, CLIENT LIST, CLIENT KILL, the setting timeout and the deletion of its user
// would miss the connection. So an idle one gets a link too, before its first command and after each failure.
//
// Thousands of handshakes at once would delay the connections that have commands. Those connect at once, and the idle ones a few at a time.

// maxIdleSetups is the number of links that may be in their setup without a command that waits for them.
const maxIdleSetups = 32

// linkIdle begins the next links of idle connections, the oldest connection first.
func (s *shared) linkIdle() {
	if !s.members.Ready() {
		return
	}
	free := maxIdleSetups
	for _, c := range s.conns {
		if c.link.idle && c.link.phase != serving {
			free--
		}
	}
	for _, c := range s.conns {
		if free <= 0 {
			break
		}
		if c.link.phase == absent && !c.closing && !c.wantsLink() && s.now >= c.link.retryAt {
			free--
			c.link.idle = true
			c.step()
		}
	}
	s.homing.allowed = free
}
