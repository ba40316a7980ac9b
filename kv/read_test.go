package kv

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/image"
	"diskv/kv/internal/inspect"
	"diskv/shard"
)

func TestReadImageRecord(t *testing.T) {
	s := New()
	s.Begin(7, 9e9)
	set := Command{Args: [][]byte{[]byte("set"), []byte("k"), []byte("v"), []byte("px"), []byte("500")}}
	require.False(t, IsMigration(set.Append(nil)))
	s.Apply(nil, set.Append(nil))
	once := Command{Session: NewSessionID(8e9, 5), Seq: 2, Args: [][]byte{[]byte("append"), []byte("k"), []byte("w")}}
	s.Apply(nil, once.Append(nil))
	var got []inspect.ImageRecord
	require.NoError(t, s.Image().Records(func(b []byte) error {
		rec, err := new(ImageReader).Read(append([]byte(nil), b...))
		got = append(got, rec)
		return err
	}))
	require.Equal(t, []inspect.ImageRecord{
		{Kind: "state", Count: 3, Slot: 7, LogTime: 9e9},
		{Kind: "keys", Count: 1, Items: []ImageItem{{Type: TypeString, Key: []byte("k"), Value: []byte("vw"), Changed: 7, Expiry: 9500}}},
		{Kind: "sessions", Count: 1, Sessions: []ImageSession{{ID: once.Session, Seq: 2, Shard: shard.Of([]byte("k")), Used: 9000, Reply: []byte(":2\r\n")}}},
		{Kind: "end"},
	}, got)
	for _, bad := range [][]byte{nil, {99, 0, 0, 0, 0, 0, 0, 0}, {image.Keys, 0, 0, 0, 9, 0, 0, 0}, {image.State, 0, 0, 0, 1, 0, 0, 0}} {
		_, err := new(ImageReader).Read(bad)
		require.Error(t, err)
	}
}

func FuzzReadForTools(f *testing.F) {
	f.Add(MigrationFormat.AppendRelease(nil, 3, 2))
	f.Add(MigrationFormat.AppendFreeze(nil, 3, 2, 5, 1<<20))
	f.Add(MigrationFormat.AppendInstall(nil, 3, 2, []byte("chunk")))
	f.Add(MigrationFormat.AppendTakeConfig(nil, &shard.Config{}, nil))
	require.NoError(f, New().Image().Records(func(b []byte) error {
		f.Add(append([]byte(nil), b...))
		return nil
	}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := MigrationFormat.Describe(b); err == nil {
			require.NotEmpty(t, h.Name)
		}
		if r, err := new(ImageReader).Read(b); err == nil {
			require.NotEmpty(t, r.Kind)
			require.LessOrEqual(t, len(r.Items)+len(r.Sessions), len(b))
		}
	})
}
