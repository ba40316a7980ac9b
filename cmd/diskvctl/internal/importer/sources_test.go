package importer

import (
	"encoding/binary"
	"hash/crc64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// serve answers one connection from a table of commands, and returns its address.
func serve(t *testing.T, replies map[string]string) string {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		in := resp.NewReplyReader(c, resp.ReplyOptions{})
		for v, err := in.ReadReply(); err == nil; v, err = in.ReadReply() {
			reply, known := replies[string(v.Elems[0].Str)]
			if !known {
				reply = "-ERR unknown command\r\n"
			}
			_, _ = c.Write([]byte(reply))
		}
	}()
	return l.Addr().String()
}

func TestFewerKeysThanTheServerCounts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bulk := func(s string) string { return string(resp.AppendBulkString(nil, s)) }
		value := rdb.Value{Kind: rdb.KindString, Strings: [][]byte{[]byte("v")}}
		for dump, want := range map[string]string{bulk(string(value.Encode())): "but gave 1: keys have expired", "$-1\r\n": "but gave 0: DUMP finds none"} {
			addr := serve(t, map[string]string{
				"PING": "+PONG\r\n", "INFO": bulk("db0:keys=2,expires=0"), "SCAN": "*2\r\n" + bulk("0") + "*1\r\n" + bulk("k"), "PTTL": ":-1\r\n", "DUMP": dump,
			})
			server, err := remote.Open(t.Context(), remote.Address{Hosts: []string{addr}, DB: remote.AllDatabases}, time.Minute)
			require.NoError(t, err)
			var findings []Finding
			_, err = Run(t.Context(), FromServer(server, func(_, _ int64) {}), nil, Options{Check: true, Found: func(f Finding) { findings = append(findings, f) }})
			server.Close()
			require.NoError(t, err)
			require.Len(t, findings, 1)
			require.Contains(t, findings[0].Text, "counts 2 keys in database 0, "+want)
			require.Equal(t, strings.Contains(want, "gave 0"), findings[0].Omitted)
		}
	})
}

func TestAFileThatChangesAfterItsCheckIsReported(t *testing.T) {
	dump := []byte("REDIS0009\x00\x01k\x01v\xff")
	dump = binary.LittleEndian.AppendUint64(dump, ^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), dump))
	path := filepath.Join(t.TempDir(), "dump.rdb")
	require.NoError(t, os.WriteFile(path, dump, 0o600))
	read := func(visit func(*rdb.Record) error) error {
		f, err := os.Open(path)
		require.NoError(t, err)
		defer f.Close()
		return FromStream("dump.rdb", f, func(_, _ int64) {})(t.Context(), Sink{Visit: visit})
	}
	require.NoError(t, read(func(*rdb.Record) error { return nil }))
	touch := func(*rdb.Record) error { return os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)) }
	require.ErrorContains(t, read(touch), "dump.rdb has changed during the import")
}

func TestCommandsInTheFileOfAValkeyReplicaNeedANewSave(t *testing.T) {
	dump := []byte("VALKEY081\x00\x01k\x03old\xf2*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\nnew\r\n\xff")
	for checksum, want := range map[uint64]string{
		0: "send SAVE to that replica, and use the new file; nothing was imported",
		^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), dump): "send SAVE to that replica, and use the new file with --replace",
	} {
		path := filepath.Join(t.TempDir(), "dump.rdb")
		require.NoError(t, os.WriteFile(path, binary.LittleEndian.AppendUint64(dump, checksum), 0o600))
		f, err := os.Open(path)
		require.NoError(t, err)
		err = FromStream("dump.rdb", f, func(_, _ int64) {})(t.Context(), Sink{Visit: func(*rdb.Record) error { return nil }})
		require.NoError(t, f.Close())
		require.ErrorContains(t, err, want)
	}
}
