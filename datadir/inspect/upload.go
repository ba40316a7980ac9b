package inspect

import (
	"fmt"

	"diskv/internal/state/origin"
)

// uploads joins the pieces of each origin's last large command, as far as the log has them.
type uploads map[origin.ID]*upload

type upload struct {
	number, length uint64
	data           []byte
}

// follow takes a step of an upload. For a Whole it returns the command, if all pieces were seen.
// Otherwise it describes the step.
func (all *uploads) follow(h origin.Head, body []byte) (command []byte, step string) {
	if *all == nil {
		*all = uploads{}
	}
	u := (*all)[h.Origin]
	switch e := origin.ReadEnding(body); {
	case h.Kind == origin.Piece:
		if u != nil && u.number == h.Number && h.Seen == uint64(len(u.data)) {
			u.data = append(u.data, body...)
		}
		return nil, fmt.Sprintf("piece at %d %d-bytes", h.Seen, len(body))
	case h.Kind == origin.Upload && h.Seen == 0:
		return nil, "drop"
	case h.Kind == origin.Upload:
		if u == nil || u.number < h.Number {
			(*all)[h.Origin] = &upload{number: h.Number, length: h.Seen}
		}
		return nil, fmt.Sprintf("upload %d-bytes", h.Seen)
	case len(e.Refusal) > 0:
		return nil, fmt.Sprint("refusal of upload ", e.Upload)
	case u == nil || u.number != e.Upload || u.length != uint64(len(u.data)):
		return nil, fmt.Sprint("whole of upload ", e.Upload)
	default:
		return u.data, ""
	}
}
