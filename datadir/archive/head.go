package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"strings"

	"diskv/internal/release"
	"diskv/internal/sys/blob"
	"diskv/replica"
)

// The head of a history is the position after which writers continue.
//
// Version 1, at level 0.1, is the object HEAD, which each flush replaces. It is one line of
// text: slot, digest, and a CRC32C of both.
const (
	headName  = "HEAD"
	headBytes = 20 + 1 + 16 + 1 + 8 + 1
)

func encodeHead(p replica.Position) []byte {
	text := fmt.Appendf(nil, "%020d %016x", p.Slot, p.Digest)
	return fmt.Appendf(text, " %08x\n", crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
}

// decodeHead returns zero for a damaged HEAD, which the leader then replaces.
func decodeHead(text []byte) (p replica.Position) {
	_, _ = fmt.Sscanf(string(text), "%d %x", &p.Slot, &p.Digest)
	if !bytes.Equal(encodeHead(p), text) {
		return replica.Position{}
	}
	return p
}

// Version 2, from level 0.2 on, is a new empty object for each flush, because stores limit the
// writes to one name. RANK is the complement of the slot, so a listing begins with the newest.
//
//	heads/RANK-SLOT-DIGEST.v2
const (
	headsDir = "heads"
	// listedHeads lets a listing pass over a few unknown objects.
	listedHeads = 8
	// keptHeads fill the page of a listing. A versioned bucket would otherwise search all
	// deleted heads for the rest of the page.
	keptHeads = 4 * listedHeads
)

func nameOfHead(p replica.Position) string {
	return fmt.Sprintf("%s/%016x-%020d-%016x.v2", headsDir, ^uint64(p.Slot), p.Slot, p.Digest)
}

// parseHead is the inverse of nameOfHead. The final comparison covers all errors.
func parseHead(name string) (p replica.Position, ok bool) {
	if !strings.HasPrefix(name, headsDir) {
		return p, false
	}
	var rank uint64
	_, _ = fmt.Sscanf(name, headsDir+"/%x-%d-%x", &rank, &p.Slot, &p.Digest)
	return p, p.Slot != 0 && nameOfHead(p) == name
}

// readHead returns the head of a group that has at most the given level, or zero. A history
// that began at level 0.1 continues from HEAD.
func readHead(ctx context.Context, store blob.Store, id ID, level release.Level) (replica.Position, error) {
	if level >= release.ImmutableArchive {
		keys, err := store.First(ctx, id.key(headsDir), listedHeads)
		if err != nil {
			return replica.Position{}, err
		}
		for _, key := range keys {
			if p, ok := parseHead(strings.TrimPrefix(key, id.key(""))); ok {
				return p, nil
			}
		}
	}
	body, err := store.Get(ctx, id.key(headName))
	if errors.Is(err, fs.ErrNotExist) {
		return replica.Position{}, nil
	} else if err != nil {
		return replica.Position{}, err
	}
	defer func() { _ = body.Close() }()
	text, err := io.ReadAll(io.LimitReader(body, headBytes))
	return decodeHead(text), err
}

func writeHead(ctx context.Context, store blob.Store, id ID, level release.Level, p replica.Position) error {
	if level >= release.ImmutableArchive {
		return store.Put(ctx, id.key(nameOfHead(p)), strings.NewReader(""))
	}
	return store.Put(ctx, id.key(headName), bytes.NewReader(encodeHead(p)))
}

// pruneHeads deletes all heads but the newest ones.
func (h *History) pruneHeads(ctx context.Context) error {
	isHead := func(name string) bool {
		_, ok := parseHead(name)
		return ok
	}
	kept, err := h.selectNames(ctx, blob.Range{Dir: headsDir, Limit: keptHeads}, isHead)
	if err != nil || len(kept) < keptHeads {
		return err
	}
	_, err = h.deleteAll(ctx, blob.Range{Dir: headsDir, After: strings.TrimPrefix(kept[keptHeads-1].Name, headsDir+"/")}, isHead)
	return err
}
