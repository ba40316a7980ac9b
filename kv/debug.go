package kv

import (
	"cmp"
	"crypto/sha1"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"iter"

	"diskv/internal/data/seq"
	"diskv/internal/record"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/inspect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/scripting"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
	"diskv/shard"
)

// Verify restores a second store from the image, and compares both states. It needs as much
// memory as the state.
func (m *Image) Verify() error {
	ended := io.EOF
	next, stop := iter.Pull(func(yield func([]byte) bool) {
		err := m.Records(func(b []byte) error {
			if !yield(b) {
				return io.ErrClosedPipe
			}
			return nil
		})
		ended = cmp.Or(err, ended)
	})
	defer stop()
	restored, err := Restore(func() ([]byte, error) {
		if b, ok := next(); ok {
			return b, nil
		}
		return nil, ended
	})
	if err == nil && restored.Digest() != record.Digest(m.Records) {
		return errors.New("the restored state differs from its image")
	}
	return err
}

// DataDigest returns a fingerprint of all keys and values, without slots and times. It is
// zero without keys.
func (m *Image) DataDigest() []byte {
	all := make([]byte, sha1.Size)
	for _, db := range m.view.Used() {
		db.Ascend(0, nil, func(_ shard.ID, it keyspace.Item) bool {
			it, ok := m.whole(it)
			if !ok {
				return false
			}
			mixDigest(all, append(append(m.valueDigest(it), db.Number), it.Key()...))
			return true
		})
	}
	return all
}

// ValueDigest returns a fingerprint of a key's value. It is zero for an absent key.
func (m *Image) ValueDigest(db uint8, key []byte) []byte {
	if it, ok := m.get(db, key); ok {
		return m.valueDigest(it)
	}
	return make([]byte, sha1.Size)
}

// valueDigest covers the type, the value, and whether it and its fields expire. Equal values have equal
// digests in any form.
func (m *Image) valueDigest(it keyspace.Item) []byte {
	h := sha1.New()
	h.Write([]byte{byte(it.Kind()), byte(min(it.Expiry(), 1))})
	if it.Kind() == TypeString {
		h.Write(it.Value())
		return h.Sum(nil)
	}
	v, unordered := inspect.CollectionOf(it, m.view.Files), make([]byte, sha1.Size)
	switch t, ok := types.Of(it.Kind()).(value.Digester); {
	case ok:
		t.Digest(&v.Entries, func(b []byte) { h.Write(b) }, func(b []byte) { mixDigest(unordered, b) })
	case it.Kind() == TypeList:
		for element := range v.ListElements(false) {
			h.Write(seq.Entry{Key: element}.Append(nil))
		}
		if err := v.Err(); err != nil {
			m.failure = err
		}
	default:
		for _, e := range v.Entries.Forward(0, v.Entries.Len()) {
			h.Write(e.Append(nil))
		}
	}
	h.Write(unordered)
	return h.Sum(nil)
}

// mixDigest adds an element to the digest of a set.
func mixDigest(digest, element []byte) {
	sum := sha1.Sum(element)
	subtle.XORBytes(digest, digest, sum[:])
}

// AppendDescription appends the reply of DEBUG OBJECT. Libraries parse the fields of Redis,
// so the address and the access times are there, as 0.
func (m *Image) AppendDescription(dst []byte, db uint8, key []byte) []byte {
	it, ok := m.get(db, key)
	if !ok {
		return resp.AppendError(dst, command.ErrNoSuchKey)
	}
	return resp.AppendSimple(dst, fmt.Sprintf("Value at:0x0 refcount:1 encoding:%s serializedlength:%d lru:0 lru_seconds_idle:0 slot:%d",
		types.Of(it.Kind()).Encoding(it, value.EncodingRules{Settings: &m.setup.Settings, Level: m.level}), it.Length()-len(key), it.Changed()))
}

func (m *Image) get(number uint8, key []byte) (it keyspace.Item, ok bool) {
	if number >= MaxDatabases || len(key) > MaxKey {
		return it, false
	}
	it, ok = m.view.Open()[number].Get(shard.Of(key), key)
	if !ok {
		return it, false
	}
	return m.whole(it)
}

// AppendProtocolSample appends the reply of DEBUG PROTOCOL for a type of RESP3.
func AppendProtocolSample(dst, name []byte) []byte { return scripting.AppendProtocolSample(dst, name) }
