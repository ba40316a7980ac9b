// Package legacytest has data directories that the programs of the release before 0.1 wrote,
// with the writes that they acknowledged. SIGKILL ended every process. The files must never
// change.
//
//   - single is a single node. After its snapshot, sessions ran every kind of command.
//   - small has the same directory with a snapshot and a few writes after it.
//   - plain has the members plain-0 to plain-2, which read by lease. Member 0 led first, and
//     accepted 12 writes alone. The others then chose other values for four of those slots.
//     No member knows that the last of them is chosen.
//   - sharded has the shardmasters master-0 to master-2, group 1 as one-0 to one-2, and group 2
//     as the single node two. Config 4 was moving shards from group 1 to group 2.
package legacytest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/replica"
)

//go:embed testdata
var archives embed.FS

// Recording is the end of one run of the old programs.
type Recording struct {
	// Files has the data directories.
	Files vfs.Tree
	// Keys has the acknowledged content, as the old server reported it.
	Keys map[string]Key
	// Operations has the last command of each session.
	Operations []Operation
}

// Key is a value in the form of [Abridge], and the reply of PEXPIRETIME.
type Key struct {
	Value  string
	Expiry int64
}

// Operation is a DISKV.ONCE, and the beginning of the reply to its repetition, in RESP3.
type Operation struct {
	Command []string
	Reply   string
}

// Load returns the recording with a name.
func Load(tb testing.TB, name string) *Recording {
	tb.Helper()
	f, err := archives.Open("testdata/" + name + ".tar.gz")
	require.NoError(tb, err)
	unzipped, err := gzip.NewReader(f)
	require.NoError(tb, err)
	r := &Recording{Files: vfs.Tree{}}
	for in := tar.NewReader(unzipped); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return r
		}
		require.NoError(tb, err)
		content := make([]byte, h.Size)
		_, err = io.ReadFull(in, content)
		require.NoError(tb, err)
		if h.Name == "acknowledged.json" {
			require.NoError(tb, json.Unmarshal(content, r))
		} else {
			r.Files[h.Name] = string(content)
		}
	}
}

// Address returns the address on which a member listened: a socket in the working directory.
func Address(member string) string { return "unix:/proc/self/cwd/" + member + ".sock" }

// Abridge replaces a long value by its digest.
func Abridge(value string) string {
	if len(value) <= 64 {
		return value
	}
	return fmt.Sprintf("sha256 %x", sha256.Sum256([]byte(value)))
}

// Check requires a state machine to hold the keys and the sessions of a plain group, and
// otherwise only keys with the prefix "unacknowledged:". It repeats each operation first, which
// must change nothing.
func (r *Recording) Check(tb testing.TB, m replica.StateMachine) {
	tb.Helper()
	apply := func(words ...string) []byte {
		var args [][]byte
		for _, w := range words {
			args = append(args, []byte(w))
		}
		p, refusal := kv.Prepare(args)
		require.Empty(tb, string(refusal))
		return m.Apply(nil, p.Command.Append(nil))
	}
	value := func(words ...string) resp.Value {
		v, err := resp.NewReplyReader(bytes.NewReader(apply(words...)), resp.ReplyOptions{}).ReadReply()
		require.NoError(tb, err)
		return v
	}
	for _, op := range r.Operations {
		reply := string(apply(op.Command...))
		require.Equal(tb, op.Reply, reply[:min(len(reply), len(op.Reply))], op.Command)
	}
	found := map[string]Key{}
	for _, element := range value("KEYS", "*").Elems {
		if key := string(element.Str); !strings.HasPrefix(key, "unacknowledged:") {
			found[key] = Key{Abridge(string(value("GET", key).Str)), value("PEXPIRETIME", key).Int}
		}
	}
	require.Equal(tb, r.Keys, found)
}
