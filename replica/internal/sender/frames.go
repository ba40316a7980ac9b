package sender

import (
	"bytes"

	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
	"diskv/paxos"
)

// Each round encodes the numbered commands anew, because a long slot may have executed only the first part of
// an [origin.Pipeline], and a command may have become a void.

// relayNumbered adds the numbered commands that the round has not carried yet.
func (s *Sender) relayNumbered() {
	st := &s.stream
	for st.relayed < len(s.numbered) {
		rest := s.numbered[st.relayed:]
		first, count := &rest[0], sharingFrame(rest)
		h := origin.Head{Kind: first.kind, Origin: s.id, Number: s.answered + uint64(st.relayed) + 1, Seen: uint64(first.seen)}
		st.add(paxos.Request{Kind: first.Request().Kind, Command: encodeFrame(h, rest[:count])})
		st.relayed += count
	}
}

// sharingFrame returns the number of commands in the first frame of a list.
func sharingFrame(list []Command) (count int) {
	shared, _ := clienttag.Cut(list[0].Bytes)
	for i := range list {
		c := &list[i]
		client, body := clienttag.Cut(c.Bytes)
		if i > 0 && !c.Follows || c.kind != origin.Command || !origin.FitsPipeline(body) || !bytes.Equal(client, shared) {
			return max(i, 1)
		}
	}
	return len(list)
}

// encodeFrame returns the frame of one or more commands. h is the head of the first one.
func encodeFrame(h origin.Head, list []Command) []byte {
	if len(list) == 1 {
		return h.Append(make([]byte, 0, list[0].numberedBytes()), list[0].Bytes)
	}
	client, _ := clienttag.Cut(list[0].Bytes)
	size := origin.HeadBytes + len(client)
	for i := range list {
		size += origin.PipedBytes(list[i].Bytes[len(client):])
	}
	frame := origin.BeginPipeline(make([]byte, 0, size), h, client)
	for i := range list {
		frame = origin.AppendPiped(frame, list[i].Bytes[len(client):])
	}
	return frame
}
