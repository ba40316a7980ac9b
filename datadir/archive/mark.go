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

	"diskv/internal/release"
	"diskv/internal/sys/blob"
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

// markedSlot returns the slot of the history in the newest mark of its cluster, or 0. A history
// that is named plain may belong to a converted group.
func (h *History) markedSlot(ctx context.Context) (paxos.Slot, error) {
	clusters, err := histories(ctx, h.store, paxos.ServiceShardmaster.String())
	for _, id := range clusters {
		m, err := (&History{ID: id, store: h.store}).newestSoundMark(ctx)
		if err != nil {
			return 0, err
		}
		if i := slices.IndexFunc(m, func(p mark.Position) bool { return historyOf(p) == h.ID }); i >= 0 {
			return paxos.Slot(m[i].Slot), nil
		}
	}
	return 0, err
}

// newestSoundMark returns the newest mark that is neither damaged nor from the future, or nil.
func (h *History) newestSoundMark(ctx context.Context) (Mark, error) {
	for end := afterPastMarks(); ; {
		n, err := h.markBefore(ctx, end)
		if err != nil || n == 0 {
			return nil, err
		}
		m, err := h.readMark(ctx, n)
		if !errors.As(err, new(*Damage)) {
			return m, err
		}
		end = n
	}
}

// newestMark returns the newest mark in the store, or nil.
func (h *History) newestMark(ctx context.Context) (Mark, error) {
	n, err := h.markBefore(ctx, afterAllMarks)
	if err != nil || n == 0 {
		return nil, err
	}
	return h.readMark(ctx, n)
}

// markDates returns enough dates of the marks between two of them to show each pause that may be a jump. If the store
// can seek, these are only samples, and a pause may look longer than it is.
func (h *History) markDates(ctx context.Context, first, last MarkNumber, retention time.Duration) ([]time.Time, error) {
	dates := sparseDates{}
	dates.add(first.Time())
	dates.add(last.Time())
	step := MarkNumber(longestUsualPause(retention) / 4 / time.Millisecond)
	for from, more := first, true; more && from < last; from += step {
		var err error
		more, err = h.eachMark(ctx, from, last, 1, func(n MarkNumber) {
			dates.add(n.Time())
			from = max(from, n)
		})
		if err != nil {
			return nil, err
		}
	}
	return dates.all(), nil
}

// pruneMarks deletes the marks that no restore within a retention before the newest mark needs.
func (h *History) pruneMarks(ctx context.Context, newest MarkNumber, retention time.Duration) (deleted int, err error) {
	since := newest.Time().Add(-retention)
	oldest, err := h.markBefore(ctx, MarkNumber(since.UnixMilli()+1))
	if err != nil || oldest == 0 {
		return 0, err
	}
	dates, err := h.markDates(ctx, oldest, newest, retention)
	if err != nil {
		return 0, err
	}
	if keep := retainedSince(dates, newest.Time(), retention); keep.Before(since) {
		oldest, err = h.markBefore(ctx, MarkNumber(keep.UnixMilli()+1))
		if err != nil {
			return 0, err
		}
	}
	return h.deleteAll(ctx, marksBetween(0, oldest), isMark)
}

func isMark(name string) bool {
	_, ok := parseMark(name)
	return ok
}

// Prune is [History.Prune] for all groups of a saved mark. It keeps a retention before the mark.
func (m Mark) Prune(ctx context.Context, store blob.Store, retention time.Duration) (deleted int, err error) {
	masters := &History{ID: historyOf(m[0]), store: store}
	deleted, err = masters.pruneMarks(ctx, m.Number(), retention)
	if err != nil {
		return deleted, err
	}
	first, err := masters.selectNames(ctx, blob.Range{Dir: marksDir, Limit: 1}, isMark)
	if err != nil || len(first) == 0 {
		return deleted, err
	}
	number, _ := parseMark(first[0].Name)
	oldest, err := masters.readMark(ctx, number)
	if err != nil {
		return deleted, err
	}
	for _, p := range oldest {
		h, err := openEnd(ctx, store, historyOf(p))
		if err != nil {
			return deleted, err
		}
		bases := slices.DeleteFunc(slices.Clone(h.Snapshots), func(o Object) bool { return uint64(o.Last.Slot) > p.Slot })
		n, err := h.prune(ctx, bases, m.Number().Time())
		deleted += n
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}
