package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/blob"
	"diskv/internal/release"
	"diskv/paxos"
	"diskv/shard/mark"
)

// Mark is a moment of a sharded cluster: the positions of the shardmasters and then of their
// groups. It lies in the history of the shardmasters.
type Mark []mark.Position

// MarkNumber is the date of a mark in milliseconds since the Unix epoch. So writers need no counter.
type MarkNumber int64

// Time returns the date of the mark.
func (n MarkNumber) Time() time.Time { return time.UnixMilli(int64(n)).UTC() }

func (n MarkNumber) String() string {
	return fmt.Sprintf("%s (mark %d)", n.Time().Format(shownTime), int64(n))
}

func (n MarkNumber) name() string { return fmt.Sprintf("mark/%020d", int64(n)) }

// parseMark is the inverse of name. The final comparison covers all errors.
func parseMark(name string) (MarkNumber, bool) {
	n, _ := strconv.ParseUint(strings.TrimPrefix(name, "mark/"), 10, 63)
	return MarkNumber(n), n != 0 && MarkNumber(n).name() == name
}

// Number returns the latest date of any position.
func (m Mark) Number() (n MarkNumber) {
	for _, p := range m {
		n = max(n, MarkNumber(p.Date))
	}
	return n
}

func historyOf(p mark.Position) ID {
	id := ID{paxos.ServiceSharded, paxos.GroupID(p.ID), paxos.ClusterID(p.Incarnation)}
	if p.ID == 0 {
		id.Service = paxos.ServiceShardmaster
	} else if p.Converted {
		id.Service = paxos.ServicePlain
	}
	return id
}

// Pin raises a position to the slot of a snapshot from [Export].
func Pin(p *mark.Position, key string) error {
	id, o, ok := parseKey(key)
	if !ok || id != historyOf(*p) || uint64(o.Last.Slot) < p.Slot {
		return fmt.Errorf("snapshot %s does not follow slot %d of %v", key, p.Slot, historyOf(*p))
	}
	p.Slot = uint64(o.Last.Slot)
	return nil
}

// A mark is a line of JSON with a version and the positions, and a line with its CRC-32.
type markFile struct {
	Version   uint8
	Positions Mark
}

const (
	markVersion  = 1
	maxMarkBytes = 16 << 20
)

func sealed(line []byte) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", line, crc32.ChecksumIEEE(line))
}

func (m Mark) encode() []byte {
	line, _ := json.Marshal(markFile{markVersion, m}) // only numbers and strings
	return sealed(line)
}

func decodeMark(file string, text []byte) (Mark, error) {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	if !bytes.Equal(sealed(line), text) {
		return nil, &Damage{File: file, Reason: "the checksum is wrong"}
	}
	var f markFile
	err := json.Unmarshal(line, &f)
	if f.Version > markVersion {
		return nil, fmt.Errorf("%s: %w", file, release.Unreadable("mark of version", f.Version, markVersion))
	}
	if err != nil || len(f.Positions) == 0 || slices.ContainsFunc(f.Positions, func(p mark.Position) bool { return p.Slot == 0 }) {
		return nil, &Damage{File: file, Reason: "the positions are invalid"}
	}
	return f.Positions, nil
}

// Save stores a mark. The archive must already hold all its slots.
func (m Mark) Save(ctx context.Context, store blob.Store) error {
	return store.Put(ctx, historyOf(m[0]).key(m.Number().name()), bytes.NewReader(m.encode()))
}

func (h *History) readMark(ctx context.Context, n MarkNumber) (Mark, error) {
	body, err := h.store.Get(ctx, h.key(n.name()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	text, err := io.ReadAll(io.LimitReader(body, maxMarkBytes))
	if err != nil {
		return nil, err
	}
	file := h.Location() + "/" + n.name()
	m, err := decodeMark(file, text)
	if err == nil && (m.Number() != n || historyOf(m[0]) != h.ID) {
		return nil, &Damage{File: file, Reason: misnamed}
	}
	return m, err
}

// pastMarks returns the marks without those that a wrong clock has dated in the future.
func (h *History) pastMarks() []MarkNumber {
	n, _ := slices.BinarySearch(h.Marks, MarkNumber(time.Now().UnixMilli()+1))
	return h.Marks[:n]
}

// markedSlot returns the slot of the history in the newest mark of its cluster, or 0. A history
// that is named plain may belong to a converted group.
func (h *History) markedSlot(ctx context.Context) (paxos.Slot, error) {
	clusters, err := List(ctx, h.store, paxos.ServiceShardmaster.String())
	for _, masters := range clusters {
		for _, n := range slices.Backward(masters.pastMarks()) {
			m, err := masters.readMark(ctx, n)
			if errors.As(err, new(*Damage)) {
				continue
			} else if err != nil {
				return 0, err
			}
			if i := slices.IndexFunc(m, func(p mark.Position) bool { return historyOf(p) == h.ID }); i >= 0 {
				return paxos.Slot(m[i].Slot), nil
			}
			break
		}
	}
	return 0, err
}

// pruneMarks deletes the marks that no restore within a retention before the newest mark needs.
func (h *History) pruneMarks(ctx context.Context, newest MarkNumber, retention time.Duration) (deleted int, err error) {
	var dates []time.Time
	for _, n := range h.Marks {
		dates = append(dates, n.Time())
	}
	keep := retainedSince(dates, newest.Time(), retention)
	for ; len(h.Marks) > 1 && !h.Marks[1].Time().After(keep); h.Marks = h.Marks[1:] {
		if err := h.store.Delete(ctx, h.key(h.Marks[0].name())); err != nil {
			return deleted, err
		}
		deleted++
	}
	return deleted, nil
}

// Prune is [History.Prune] for all groups of a saved mark. It keeps a retention before the mark.
func (m Mark) Prune(ctx context.Context, store blob.Store, retention time.Duration) (deleted int, err error) {
	masters, err := Open(ctx, store, historyOf(m[0]))
	if err != nil || len(masters.Marks) == 0 {
		return 0, err
	}
	deleted, err = masters.pruneMarks(ctx, m.Number(), retention)
	if err != nil {
		return deleted, err
	}
	oldest, err := masters.readMark(ctx, masters.Marks[0])
	if err != nil {
		return deleted, err
	}
	for _, p := range oldest {
		h, err := Open(ctx, store, historyOf(p))
		if err != nil {
			return deleted, err
		}
		h.Snapshots = slices.DeleteFunc(h.Snapshots, func(o Object) bool { return uint64(o.Last.Slot) > p.Slot })
		n, err := h.Prune(ctx, m.Number().Time())
		deleted += n
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}
