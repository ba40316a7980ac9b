package drive

// Hang makes all flushes wait for [Drive.Resume]. Reads and writes go on.
func (d *Drive) Hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hung = true
}

// HangAfter lets so many writes and flushes pass. At the next one the drive hangs, and closes the channel.
//
// A cut at a random time would mostly find an empty cache, or the end of a long flush. A count of requests
// gives each step of a commit the same chance.
func (d *Drive) HangAfter(requests int) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.countdown = requests
	d.tripped = make(chan struct{})
	return d.tripped
}

// Resume ends a hang, and cancels one that has not begun.
func (d *Drive) Resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hung = false
	d.tripped = nil
	d.resumed.Broadcast()
}

func (d *Drive) countRequest() {
	if d.tripped == nil {
		return
	}
	d.countdown--
	if d.countdown < 0 {
		d.hung = true
		close(d.tripped)
		d.tripped = nil
	}
}
