package sender

import (
	"slices"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// uploads holds the pipelines with a large command. In one slot it would delay every other client, and the
// heartbeats, for the time of its transfer and its sync. So such a command goes through the log in
// pieces without numbers, while later pipelines pass it. Its pipeline gets numbers when this
// member finds all pieces in its own state, so no change of the leader can take one away.
//
// The state has room for one upload of each origin. So the next one begins only after the Whole
// of the present one is applied.
type uploads struct {
	waiting   [][]Command // without numbers; the first one is under way if begun
	gathering bool        // the last of waiting is the present pipeline of the driver
	number    uint64      // of the last upload that has begun
	begun     bool
	ending    bool   // the Whole of that upload is not applied yet
	again     []byte // its command, if a second upload would keep the order of its pipeline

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

// Gathers precedes each command of a client. It reports whether the command continues a pipeline with a
// large command, and so belongs to Gather.
func (s *Sender) Gathers(follows bool) bool {
	s.uploads.gathering = s.uploads.gathering && follows
	return s.uploads.gathering
}

// BeginUpload makes the present pipeline one with a large command. earlier has its commands so far.
func (s *Sender) BeginUpload(earlier []Command) {
	s.uploads.waiting, s.uploads.gathering = append(s.uploads.waiting, earlier), true
}

// Gather adds a command to the pipeline of the last BeginUpload.
func (s *Sender) Gather(c Command) {
	last := &s.uploads.waiting[len(s.uploads.waiting)-1]
	*last = append(*last, c)
}

// Uploading reports whether a large command waits for its upload, or is being uploaded.
func (s *Sender) Uploading() bool { return len(s.uploads.waiting) > 0 }

// longest returns the index of the command of a pipeline that goes in pieces.
func longest(pipeline []Command) (index int) {
	for i := range pipeline {
		if len(pipeline[i].Bytes) > len(pipeline[index].Bytes) {
			index = i
		}
	}
	return index
}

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
		u.number = nextUpload(u.number, u.waiting[0][0].ForGood)
		u.begun = true
		st.announced = false
		st.uploaded = 0
	}
	if now := s.uploadState(f); now != u.seen {
		u.seen, s.progressAt = now, f.Now
	}
	command, announced := u.waiting[0][longest(u.waiting[0])].Bytes, st.announced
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

// numberUpload numbers the first waiting pipeline, with a Whole in the place of its large command.
func (s *Sender) numberUpload(f *Facts) {
	u := &s.uploads
	pipeline := u.waiting[0]
	i := longest(pipeline)
	if i == len(pipeline)-1 {
		u.again = pipeline[i].Bytes
	}
	pipeline[i].Bytes, pipeline[i].whole = origin.Ending{Upload: u.number}.Append(nil), true
	u.waiting = reuse.DropFirst(u.waiting, 1)
	s.endUpload(f, pipeline)
}

// endUpload numbers a pipeline with the Whole of the present upload.
func (s *Sender) endUpload(f *Facts, pipeline []Command) {
	for i := range pipeline {
		s.bytes += len(pipeline[i].Bytes)
	}
	s.number(f, pipeline)
	s.uploads.begun, s.uploads.ending = false, true
}

// finish takes the reply to a Whole. It reports whether the command goes out again instead,
// because the leader had dropped its pieces.
func (u *uploads) finish(c Command, reply []byte) (repeats bool) {
	c.remnant = c.remnant || c.Follows
	c.Bytes = u.again
	c.whole = false
	c.Follows = false
	u.ending, u.again = false, nil
	repeats = c.Token != nil && c.Bytes != nil && string(reply) == origin.Incomplete
	if repeats {
		u.waiting = slices.Insert(u.waiting, 0, []Command{c})
	}
	return repeats
}

// refuseUploads ends some of the waiting pipelines, by their first commands. None has a number yet, so none is executed.
func (s *Sender) refuseUploads(f *Facts, ends func(*Command) bool, o Outcome) {
	u := &s.uploads
	var spared *Command // it has begun, and a second question could get another answer
	if u.begun && ends(&u.waiting[0][0]) {
		s.endUpload(f, []Command{{Bytes: u.givenUp(), whole: true, ForGood: true}})
	} else if u.begun {
		spared = &u.waiting[0][0]
	}
	u.waiting = slices.DeleteFunc(u.waiting, func(pipeline []Command) bool {
		if &pipeline[0] == spared || !ends(&pipeline[0]) {
			return false
		}
		for i := range pipeline {
			if c := &pipeline[i]; c.remnant { // a refusal would speak for its whole pipeline
				s.cfg.Clients.Answer(c.Token, Result{Outcome: Done, Reply: []byte(origin.Incomplete)})
			} else {
				s.cfg.Clients.Answer(c.Token, Result{Outcome: o})
			}
		}
		return true
	})
}

// givenUp returns the body of a Whole that only drops the pieces of the present upload.
func (u *uploads) givenUp() []byte {
	return origin.Ending{Upload: u.number, Refusal: []byte(replyGivenUp)}.Append(nil)
}
