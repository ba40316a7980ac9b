package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"diskv/internal/state/groupopt"
	"diskv/internal/sys/envelope"
)

// A group with public keys puts each snapshot and segment into an envelope. The name of the object then ends with a
// hash of these keys. So a listing tells a leader whether the newest moment still needs a former key, also if the
// key has changed under another leader. Heads, gaps and marks hold no data of users, and stay plain.

// Encrypt encrypts the result of [Export], if there are keys. Closing its result closes the content.
func Encrypt(keys envelope.PublicKeys, key string, content io.ReadCloser) (string, io.ReadCloser) {
	return encrypt(envelope.Label{Name: key, Keys: keys}, content)
}

func encrypt(l envelope.Label, content io.ReadCloser) (key string, _ io.ReadCloser) {
	if l.Keys == "" {
		return l.Name, content
	}
	l.Name += keySuffix(l.Keys.ID())
	return l.Name, filtered{envelope.Seal(l, content), content}
}

// filtered reads from a filter, and closes its source.
type filtered struct {
	io.Reader
	io.Closer
}

// SetPublicKeys makes the writer encrypt all further objects. A snapshot follows a change, so that the
// newest moment soon needs only the new key.
func (w *Writer) SetPublicKeys(keys envelope.PublicKeys) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if keys != w.keys {
		w.keys = keys
		w.upkeep.hasten()
	}
}

func (w *Writer) publicKeys() envelope.PublicKeys {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.keys
}

// SetPrivateKeys lets the history read the objects that are encrypted for one of these keys.
func (h *History) SetPrivateKeys(keys envelope.PrivateKeys) { h.keys = keys }

// SetPrivateKeys is [History.SetPrivateKeys] for all groups.
func (c *Cluster) SetPrivateKeys(keys envelope.PrivateKeys) { c.masters.keys = keys }

// endsWithKeys reports whether all objects that the newest moment needs are encrypted for these keys, or plain for none.
func (h *History) endsWithKeys(keys envelope.PublicKeys) bool {
	id := keys.ID()
	base, log := h.newestChain()
	if base.Last.Slot != 0 && base.keyID != id {
		return false
	}
	return !slices.ContainsFunc(log, func(o Object) bool { return o.keyID != id })
}

// noteFormerKeys adds a note if the group has changed its public keys since this state, and [State.Keep] has not taken the new ones.
func (s *State) noteFormerKeys() {
	keys := s.backupKey()
	var newest Object
	for _, o := range slices.Concat(s.history.Snapshots, s.history.Segments) {
		if o.Last.Slot > newest.Last.Slot {
			newest = o
		}
	}
	if newest.keyID == envelope.PublicKeys(keys).ID() {
		return
	}
	effect := "does NOT encrypt its backups"
	if keys != "" {
		effect = fmt.Sprintf("encrypts its backups for the former key %.200q", keys)
	}
	s.Notes = append(s.Notes, fmt.Sprintf("the backup key was changed after this moment, so the restored group %s: run diskvctl option set %v KEY before clients write", effect, groupopt.BackupKey))
}

// openEnvelope reads the label of an encrypted object, and compares it with the name.
func (h *History) openEnvelope(o Object, body io.Reader) (*envelope.Reader, error) {
	r, err := envelope.Open(body, o.Size)
	if err == nil && r.Name != h.key(o.name()) {
		return nil, envelope.Damage(misnamed)
	}
	return r, err
}

// decrypt returns the content of an encrypted object, and its size.
func (h *History) decrypt(o Object, body io.Reader) (io.Reader, int64, error) {
	r, err := h.openEnvelope(o, body)
	if err != nil {
		return nil, 0, inFile(h.file(o), err)
	}
	content, size, err := r.Decrypt(h.keys)
	return decrypted{content, h.file(o)}, size, inFile(h.file(o), err)
}

// decrypted is the content of an envelope, with the errors of this package.
type decrypted struct {
	from io.Reader
	file string
}

func (d decrypted) Read(b []byte) (int, error) {
	n, err := d.from.Read(b)
	if errors.As(err, new(envelope.Damage)) {
		err = inFile(d.file, err)
	}
	return n, err
}

// inFile adds the name of its file to the error of an envelope.
func inFile(file string, err error) error {
	if err == nil {
		return nil
	}
	if d, ok := errors.AsType[envelope.Damage](err); ok {
		return &Damage{File: file, Reason: string(d)}
	}
	return fmt.Errorf("%s: %w", file, err)
}

// checkEnvelope verifies an encrypted object without a key, and returns its note.
func (h *History) checkEnvelope(ctx context.Context, o Object, m *meter) (note []byte, err error) {
	body, err := h.store.Get(ctx, h.key(o.name()))
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	r, err := h.openEnvelope(o, metered{body, m})
	if err != nil {
		return nil, inFile(h.file(o), err)
	}
	return r.Note, inFile(h.file(o), r.Verify())
}

// note returns the note of an encrypted segment that ends with this entry. It tells the logs of two groups
// apart at a seam. It has no hash of the value, with which a thief could test guesses.
//
//	date in nanoseconds i64 | length of the value u32
func (e *Entry) note() []byte {
	note := binary.LittleEndian.AppendUint64(nil, uint64(e.After.Date))
	return binary.LittleEndian.AppendUint32(note, uint32(len(e.Value)))
}

// fitsNote reports whether a note describes the entry. The value of the entry may be unknown.
func (e *Entry) fitsNote(note []byte) bool {
	if e.Value == nil {
		return bytes.HasPrefix(note, e.note()[:8])
	}
	return bytes.Equal(note, e.note())
}
