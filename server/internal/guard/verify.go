package guard

// verifications has the numbers of the replica's requests for a scrub, with which it vouches for the data that a peer gives up.
type verifications struct {
	requested uint64 // the last one
	running   uint64 // the last one before the present scrub began
	done      uint64 // the last one for which a scrub has read all files
}

// Verify requests a scrub that begins after this call. The numbers of the requests must rise.
func (g *Guard) Verify(request uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.verifications.requested = request
	g.wantScrub()
}

// Verified returns the last request for which a scrub has read all files, or 0 while the log or the snapshot file is damaged.
// values means that no needed value file is damaged. After a repair, that holds only once a new snapshot is durable.
func (g *Guard) Verified() (request uint64, values bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.files == nil || g.verifications.done == 0 {
		return 0, false
	}
	_, damage := g.files.Values()
	return g.verifications.done, damage == nil
}

// noteVerified records that the present scrub has read all files.
func (g *Guard) noteVerified(files Files) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.files == files {
		g.verifications.done = g.verifications.running
	}
}

// verificationWaits reports whether a request is newer than the present scrub.
func (g *Guard) verificationWaits() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.verifications.requested > g.verifications.running
}

// beginVerification lets the present scrub, which is about to read all files again, answer the requests so far.
func (g *Guard) beginVerification() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.verifications.running = g.verifications.requested
	g.status.ScrubDone = 0
}
