package conn

// A blocked client nearly always stays silent, and a goroutine that only waits for its socket would take a stack and two wake-ups.
// So the poller watches that socket, and starts the goroutine at the first event. The client's own goroutine stays the owner.

// goWhenHeard runs task on a goroutine of its own: when bytes or the end arrive, when the client is recalled, or earlier. disarm
// reports whether the task has begun. Otherwise it never will.
func (l *polling) goWhenHeard(task func()) (disarm func() (begun bool)) {
	in := &l.conn.In
	if l.poller == nil || in.ahead.pending() || in.reader.Partial() { // the task checks the limits for such input
		go task()
		return func() bool { return true }
	}
	l.alarm.Store(&task)
	if l.recalled.Load() || l.conn.pool.stopping.Load() {
		l.ring()
	} else if err := l.poller.add(l); err != nil {
		l.ring()
	}
	return func() bool {
		l.poller.remove(l)
		return l.alarm.Swap(nil) == nil
	}
}

// ring starts the task of goWhenHeard, if one waits. Any goroutine may call it.
func (l *polling) ring() {
	if task := l.alarm.Swap(nil); task != nil {
		go (*task)()
	}
}
