package sender

import (
	"slices"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// uploads holds the large commands. In one slot such a command would delay every other client, and the
// heartbeats, for the time of its transfer and its sync. So it goes through the log in
// pieces without numbers, while later commands pass it. It gets its number when this
// member finds all pieces in its own state, so no change of the leader can take one away.
//
// The state has room for one upload of each origin. So the next one begins only after the Whole
// of the present one is applied.
type uploads struct {
	waiting []Command // without numbers; the first one is under way if begun
	number  uint64    // of the last upload that has begun
	begun   bool
	ending  bool   // the Whole of that upload is not applied yet
	again   []byte // its command

	seen uploadState // at the last call of relayPieces
}

// uploadState is the part of the state on which the next step of an upload depends.
type uploadState struct {
	origin.Progress
	unfinished int64 // bytes of all origins
}

const (
	// WindowPieces bounds the pieces under way, because other commands wait behind them. A
	// command that fits into as many pieces goes through the log at once.
	WindowPieces = 4
	// UploadShare is the divisor of the room for the state that bounds the uploads of all
	// origins. Later ones wait for their turn.
	UploadShare = 4
)

// replyGivenUp ends an upload whose client no longer waits.
const replyGivenUp = "-" + verdict.UploadGivenUp + "\r\n"

// AddLarge takes a command that goes in pieces.
func (s *Sender) AddLarge(c Command) { s.uploads.waiting = append(s.uploads.waiting, c) }

// Uploading reports whether a large command waits for its upload, or is being uploaded.
func (s *Sender) Uploading() bool { return len(s.uploads.waiting) > 0 }

func (s *Sender) uploadState(f *Facts) uploadState {
	return uploadState{f.Origins.Progress(int(s.cfg.Member)), f.Origins.Unfinished()}
}

// piecesDue reports whether an upload can begin, must be repeated, or has news in the state.
func (s *Sender) piecesDue(f *Facts) bool {
	u := &s.uploads
	if len(u.waiting) == 0 || u.ending || !f.settled() {
		return false
	}
	return !u.begun || !s.stream.announced || s.uploadState(f) != u.seen
}

// relayPieces takes the next step of the first waiting upload.
func (s *Sender) relayPieces(f *Facts, stateRoom int64) {
	if !s.piecesDue(f) {
		return
	}
	u, st := &s.uploads, &s.stream
	if !u.begun {
		u.number = nextUpload(u.number, u.waiting[0].ForGood)
		u.begun = true
		st.announced = false
		st.uploaded = 0
	}
	if now := s.uploadState(f); now != u.seen {
		u.seen, s.progressAt = now, f.Now
	}
	command, announced := u.waiting[0].Bytes, st.announced
	st.announced = true
	switch p, room := u.seen.Progress, stateRoom/UploadShare; {
	case p.Upload != u.number:
		if !announced {
			s.requestUnnumbered(origin.Upload, len(command), nil)
		}
	case p.Arrived == p.Length: // also after the leader has ended the upload: the Whole learns why
		s.numberUpload(f)
	case p.Arrived > 0 || p.Ahead == 0 || room == 0 || p.Ahead+int64(p.Length) <= room:
		size := s.cfg.PieceBytes
		st.uploaded = max(st.uploaded, p.Arrived)
		for st.uploaded < min(len(command), p.Arrived+WindowPieces*size) {
			piece := command[st.uploaded:min(st.uploaded+size, len(command))]
			s.requestUnnumbered(origin.Piece, st.uploaded, piece)
			st.uploaded += len(piece)
		}
	}
}

// forGoodBit marks the number of an upload whose command is ForGood.
const forGoodBit = 1

// ForGood reports whether no leader may refuse the upload with this number.
func ForGood(upload uint64) bool { return upload&forGoodBit != 0 }

func nextUpload(last uint64, forGood bool) uint64 {
	next := (last | forGoodBit) + 1
	if forGood {
		next |= forGoodBit
	}
	return next
}

// requestUnnumbered adds a step of the present upload to the stream.
func (s *Sender) requestUnnumbered(kind origin.Kind, position int, body []byte) {
	h := origin.Head{Kind: kind, Origin: s.id, Number: s.uploads.number, Seen: uint64(position)}
	s.stream.add(paxos.Request{Kind: paxos.RequestFirst, Command: h.Append(make([]byte, 0, origin.HeadBytes+len(body)), body)})
}

// numberUpload numbers a Whole in the place of the first waiting command.
func (s *Sender) numberUpload(f *Facts) {
	u := &s.uploads
	c := u.waiting[0]
	u.again = c.Bytes
	c.Bytes, c.whole = origin.Ending{Upload: u.number}.Append(nil), true
	u.waiting = reuse.DropFirst(u.waiting, 1)
	s.endUpload(f, c)
}

// endUpload numbers the Whole of the present upload.
func (s *Sender) endUpload(f *Facts, whole Command) {
	s.bytes += len(whole.Bytes)
	s.number(f, []Command{whole})
	s.uploads.begun, s.uploads.ending = false, true
}

// finish takes the reply to a Whole. It reports whether the command goes out again instead,
// because the leader had dropped its pieces.
func (u *uploads) finish(c Command, reply []byte) (repeats bool) {
	c.Bytes = u.again
	c.whole = false
	u.ending, u.again = false, nil
	repeats = c.Token != nil && c.Bytes != nil && string(reply) == origin.Incomplete
	if repeats {
		u.waiting = slices.Insert(u.waiting, 0, c)
	}
	return repeats
}

// refuseUploads ends some of the waiting commands. None has a number yet, so none is executed.
func (s *Sender) refuseUploads(f *Facts, ends func(*Command) bool, o Outcome) {
	u := &s.uploads
	kept := u.waiting[:0]
	for i, c := range u.waiting {
		if !ends(&u.waiting[i]) {
			kept = append(kept, c)
			continue
		}
		if i == 0 && u.begun {
			s.endUpload(f, Command{Bytes: u.givenUp(), whole: true, ForGood: true})
		}
		c.answer(s.cfg.Clients, Result{Outcome: o})
	}
	clear(u.waiting[len(kept):])
	u.waiting = kept
}

// givenUp returns the body of a Whole that only drops the pieces of the present upload.
func (u *uploads) givenUp() []byte {
	return origin.Ending{Upload: u.number, Refusal: []byte(replyGivenUp)}.Append(nil)
}
