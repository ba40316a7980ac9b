package server_test

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/paxos"
	"diskv/replica"
	"diskv/tests/support/bubble"
	"diskv/wal"
)

// Data of another release ends the start of a member with one message. The member does
// not treat its disk as lost, and leaves the directory unchanged.
func TestDirectoryOfAnotherRelease(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stopped(t, 3)
		home := g.opts[0].Dir
		entry := wal.Record{Type: wal.TypeData, Tag: 1 << 20, Payload: paxos.AppendEntry(make([]byte, 8), paxos.Entry{
			Slot: 1 << 20, Ballot: paxos.Ballot{Round: 1 << 20}, Kind: 99,
		})}
		seal := func(b []byte) []byte {
			sum := len(b) - 4
			binary.LittleEndian.PutUint32(b[sum:], crc32.Checksum(b[:sum], crc32.MakeTable(crc32.Castagnoli)))
			return b
		}
		file := func(name string, change func(b []byte) []byte) func(t *testing.T, dir string) {
			return func(t *testing.T, dir string) {
				t.Helper()
				b, err := os.ReadFile(filepath.Join(dir, name))
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), seal(change(b)), 0o600))
			}
		}
		record := func(rec wal.Record) func(t *testing.T, dir string) {
			return func(t *testing.T, dir string) {
				t.Helper()
				log, _, err := wal.Open(filepath.Join(dir, "wal"), wal.Options{Quarantine: filepath.Join(dir, "quarantine")}, func(wal.Record) error { return nil })
				require.NoError(t, err)
				log.Append([]wal.Record{rec})
				require.NoError(t, log.Close())
			}
		}
		for _, tt := range []struct {
			name   string
			change func(t *testing.T, dir string)
			want   string
		}{
			{"IDENTITY", file("IDENTITY", func(b []byte) []byte {
				id, err := replica.DecodeIdentity(b)
				require.NoError(t, err)
				id.Release = 7<<8 | 3
				b = replica.AppendIdentity(nil, id)
				b[8] = 9
				return b
			}), "IDENTITY of version 9"},
			{"PEERS", file("PEERS", func(b []byte) []byte { b[8] = 9; return b }), "PEERS of version 9"},
			{"the log", file("wal/MANIFEST", func(b []byte) []byte { b[8] = 9; return append(b, "longer"...) }), "log of version 9"},
			{"a hard state", record(wal.Record{Type: wal.TypeState, Payload: []byte{9, 9}}), "hard state of version 9"},
			{"an entry", record(entry), "entry of kind 99"},
		} {
			bubble.Case(t, tt.name, func(t *testing.T) {
				g.opts[0].Dir = filepath.Join(t.TempDir(), "data")
				require.NoError(t, os.CopyFS(g.opts[0].Dir, os.DirFS(home)))
				tt.change(t, g.opts[0].Dir)
				before := golden.Tree(t, g.opts[0].Dir)
				err := g.tryStart(0)
				require.ErrorContains(t, err, tt.want)
				require.ErrorContains(t, err, "it is sound and was not changed: start ")
				if tt.name == "IDENTITY" {
					require.ErrorContains(t, err, "start diskv 7.3 or a newer release")
				}
				require.Equal(t, before, golden.Tree(t, g.opts[0].Dir))
			})
		}
		g.opts[0].Dir = home
		require.NoError(t, g.tryStart(0), "the right release starts on it")
	})
}
