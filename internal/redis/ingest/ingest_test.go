package ingest

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/golden"
	"diskv/internal/redis/rdb"
)

// transcript is a Receiver that keeps a short line for each call.
type transcript []string

func (t *transcript) add(format string, args ...any) error {
	*t = append(*t, fmt.Sprintf(format, args...))
	return nil
}

func (t *transcript) Command(db int, args [][]byte) error {
	return t.add("%d %.90s", db, bytes.Join(args, []byte(" ")))
}
func (t *transcript) Aux(name, value []byte) error { return t.add("%s=%s", name, value) }
func (t *transcript) Note(n Note) error            { return t.add("%v (%t)", n, n.Omitted) }

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

func TestCommandsOfAFile(t *testing.T) {
	file := append([]byte("REDIS0004"), golden.Hex(`fa 0161 0162  fa 036c7561 0178  f5 0179
		00 0161 0131  00 0162 0132  fc 0500000000000000 00 0163 0133  00 0164 03787878  01 0165 00
		fe 01 00 0166 0134  07 0167 00 00  fe 02 00 0168 0135  ff`)...)
	var got transcript
	require.NoError(t, Read(bufio.NewReader(bytes.NewReader(file)), Options{MaxValue: 2, Databases: 2}, &got))
	require.Equal(t, transcript{
		"a=b", "0 SCRIPT LOAD x", "0 FUNCTION LOAD REPLACE y", "0 SET c 3 PXAT 5",
		`key "d" in database 0: the string has more than 2 bytes (--max-value-bytes) (true)`,
		`key "e" in database 0: the collection is empty, so it is left out, as Redis does (false)`,
		"0 MSET a 1 b 2",
		`key "g" in database 1: diskv has no module type AAAAAAAAA (true)`,
		`key "h" in database 2: the target has only 2 databases (--databases) (true)`,
		"1 MSET f 4",
	}, got)
}

func TestPiecesOfLargeValues(t *testing.T) {
	id := stream.ID{Millis: 1, Seq: 2}
	for want, v := range map[string]rdb.Value{
		"APPEND k a":                    {Strings: words("a")},
		"RPUSH k a b":                   {Kind: rdb.KindList, Strings: words("a b")},
		"ZADD k 1000000 a -Inf b 0.1 c": {Kind: rdb.KindZSet, Strings: words("a b c"), Scores: []float64{1e6, math.Inf(-1), 0.1}},
		"HSET k a 1 b 2 c 3;HPEXPIREAT k 7 FIELDS 2 b c": {Kind: rdb.KindHash, Strings: words("a 1 b 2 c 3"), Dates: []int64{0, 7, 7}},
		"XADD k 1-2 f v;XGROUP CREATE k g 0 MKSTREAM;XSETID k 1-2 ENTRIESADDED 3 MAXDELETEDID 0-0;XGROUP SETID k g 1-2 ENTRIESREAD -1;" +
			"XGROUP CREATECONSUMER k g c;XCLAIM k g c 0 1-2 TIME 9 RETRYCOUNT 4 FORCE JUSTID KEEPREF": {Kind: rdb.KindStream, Stream: &stream.Content{
			Last: id, Added: 3,
			Entries: []stream.Entry{{ID: id, Fields: stream.NewFields(words("f v"))}},
			Groups: []stream.GroupContent{{
				Name: []byte("g"), Last: id, Read: stream.Unknown,
				Consumers: []stream.Consumer{{Name: []byte("c")}},
				Pending:   []stream.Pending{{ID: id, Delivered: 9, Deliveries: 4, Consumer: []byte("c")}},
			}},
		}},
	} {
		var got transcript
		require.NoError(t, NewConverter(Options{}, &got).Add(&rdb.Record{Key: []byte("k"), Expiry: 8, Value: v, Last: true}))
		require.Equal(t, "0 "+strings.ReplaceAll(want, ";", "\n0 ")+"\n0 PEXPIREAT k 8", strings.Join(got, "\n"))
	}
}

func TestAKeyThatProvesTooLargeIsRemoved(t *testing.T) {
	var got transcript
	c := NewConverter(Options{MaxValue: 3}, &got)
	for i, piece := range slices.Repeat(words("ab"), 3) {
		require.NoError(t, c.Add(&rdb.Record{Key: []byte("k"), Value: rdb.Value{Strings: [][]byte{piece}}, First: i == 0, Last: i == 2}))
	}
	require.Equal(t, transcript{"0 APPEND k ab", `key "k" in database 0: the string has more than 3 bytes (--max-value-bytes) (true)`, "0 DEL k"}, got)
}
