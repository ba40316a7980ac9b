package pipeline

// mute selects the replies that the client does not get.
type mute uint8

const (
	muteNothing mute = iota
	muteNext         // the reply to the next command
	muteThis         // the reply to the current command
	muteAll
)

// Enable turns the replies on or off, from that to the current command on.
func (w *Replies) Enable(on bool) {
	w.mute = muteAll
	if on {
		w.mute = muteNothing
	}
}

// SkipNext drops the reply to the next command.
func (w *Replies) SkipNext() {
	if w.mute != muteAll {
		w.mute = muteNext
	}
}

// unreply truncates the replies to the length before. A client that has turned
// replies off does not expect them.
func (w *Replies) unreply(before int) {
	w.out.Truncate(min(before, w.out.Len()))
	w.out.SetUnsent(0) // a blocked client flushes nothing while its replies are off
	if w.mute == muteThis {
		w.mute = muteNothing
	}
}
