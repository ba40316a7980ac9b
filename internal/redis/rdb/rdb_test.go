package rdb

import (
	"bytes"
	"encoding/binary"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/golden"
	"diskv/internal/release"
)

// allowance is a Budget with one number for work and memory.
type allowance int

func (a *allowance) Spend(work int) bool {
	*a -= allowance(work)
	return *a >= 0
}

func (a *allowance) Hold(bytes int) bool { return a.Spend(bytes) }
func (a *allowance) Pass(int) bool       { return *a >= 0 }

func (*allowance) Grow(dst []byte, n int) []byte { return slices.Grow(dst, n) }

func decode(payload []byte, budget allowance) (Value, error) {
	return (&decoding{budget: &budget, elementWork: workElement, level: release.Current}).decode(payload)
}

func words(line string) [][]byte { return bytes.Split([]byte(line), []byte(" ")) }

func id(millis, seq uint64) stream.ID { return stream.ID{Millis: millis, Seq: seq} }

// recorded visits replies of real servers to DUMP.
func recorded(tb testing.TB, visit func(release, name string, payload []byte)) {
	tb.Helper()
	text, err := os.ReadFile("testdata/payloads.txt")
	require.NoError(tb, err)
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		visit(f[0], f[1], golden.Hex(f[2]))
	}
}

func sampleStream() *stream.Content {
	return &stream.Content{
		Last: id(3, 0), MaxDeleted: id(2, 0), Added: 3,
		Entries: []stream.Entry{
			{ID: id(1, 5), Fields: stream.NewFields(words("f a"))},
			{ID: id(3, 0), Fields: stream.NewFields(words("g 1 h 2"))},
		},
		Groups: []stream.GroupContent{{
			Name: []byte("g"), Last: id(3, 0), Read: 3,
			Consumers: []stream.Consumer{{Name: []byte("c")}},
			Pending:   []stream.Pending{{ID: id(2, 0), Delivered: 1000, Deliveries: 7, Consumer: []byte("c")}},
		}},
	}
}

func TestPayloadsOfSeveralReleases(t *testing.T) {
	list := "0 12 13 127 128 -1 -129 4095 -4096 4096 -32769 8388608 -2147483649 9223372036854775807  007 "
	for _, n := range []int{63, 64, 300, 4096, 16378, 16384} {
		list += strings.Repeat("x", n) + " "
	}
	recorded(t, func(release, name string, payload []byte) {
		want := map[string]Value{
			"number": {Kind: KindString, Strings: words("-70000")},
			"list":   {Kind: KindList, Strings: words(list + "end")},
			"intset": {Kind: KindSet, Strings: words("-70000 1")},
			"set":    {Kind: KindSet, Strings: words("a")},
			"hash":   {Kind: KindHash, Strings: words("f v 1 -2")},
			"zset":   {Kind: KindZSet, Strings: words("a b 7"), Scores: []float64{math.Inf(-1), 0.1, 3}},
			"stream": {Kind: KindStream, Stream: sampleStream()},
		}[name]
		got, err := decode(payload, 1<<20)
		require.NoError(t, err, "%s %s", release, name)
		if s := want.Stream; s != nil {
			c := got.Stream.Groups[0].Consumers[0]
			s.Groups[0].Consumers[0].Seen, s.Groups[0].Consumers[0].Active = c.Seen, c.Active
			if release < "7" {
				s.MaxDeleted, s.Added, s.Groups[0].Read = stream.ID{}, 2, 2
			}
		}
		require.Equal(t, want, got, "%s %s", release, name)
	})
}

func TestGoldenBytes(t *testing.T) {
	require.Equal(t, golden.Hex("02 01 0161 0a00 6296e97e44d21a6d"), (&Value{Kind: KindSet, Strings: words("a")}).Encode())
	for want, v := range map[string]Value{
		"00 0161":                     {Kind: KindString, Strings: words("a")},
		"01 02 0161 00":               {Kind: KindList, Strings: words("a ")},
		"04 01 0161 0162":             {Kind: KindHash, Strings: words("a b")},
		"05 01 0161 000000000000f83f": {Kind: KindZSet, Strings: words("a"), Scores: []float64{1.5}},
		`13 01 10 0000000000000001 0000000000000005                 // one node, its base
		35 35000000 1300 0201 0001 0101 816602 0001                 // its head
		0201 0001 0001 816102 0401                                  // 1-5
		0001 0201 f1fbff03 0201 816702 813102 816802 813202 0801 ff // 3-0
		02 0300 0105 0200 03                                        // length, last, first, deleted, added
		01 0167 0300 03                                             // one group
		01 0000000000000002 0000000000000000 e803000000000000 07    // one pending entry
		01 0163 0000000000000000 01 0000000000000002 0000000000000000`: {Kind: KindStream, Stream: sampleStream()},
	} {
		require.Equal(t, Seal(golden.Hex(want)), v.Encode())
	}
}

func TestFooterIsChecked(t *testing.T) {
	for _, payload := range [][]byte{nil, Seal([]byte{1, 0, 0})[1:]} {
		_, err := decode(payload, 1<<20)
		require.ErrorIs(t, err, ErrFooter)
	}
}

// sealAs is Seal with any version.
func sealAs(version uint16, value string) []byte {
	b := binary.LittleEndian.AppendUint16(golden.Hex(value), version)
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

func TestOnlyTheFirstLevelRefusesByVersion(t *testing.T) {
	for _, version := range []uint16{VersionRedis74 + 1, VersionValkey9, 9999} {
		_, err := decode(sealAs(version, "00 0161"), 1<<20)
		require.NoError(t, err)
		_, err = Decode(sealAs(version, "00 0161"), unlimited{})
		require.ErrorIs(t, err, ErrFooter)
	}
}

func TestMalformedValuesAreRefused(t *testing.T) {
	const (
		group = "0f 00 00 0000 01 0167 0000 "
		date  = " 0000000000000000 "
		raw   = date + "0000000000000001 "
	)
	for fault, value := range map[string]string{
		"nothing":           "",
		"endless module":    "07 00",
		"unknown type":      "1d 00",
		"extra byte":        "00 0161 00",
		"long string":       "00 81ffffffffffffffff",
		"long list":         "01 81ffffffffffffffff 00",
		"empty list":        "01 00",
		"empty node":        "12 01 02 07 07000000 0000 ff",
		"repeated member":   "02 02 0131 c001",
		"repeated field":    "04 02 0161 00 0161 0162",
		"two scores":        "05 02 0161 000000000000f83f 0161 0000000000000000",
		"field alone":       "10 09 09000000 0100 0101 ff",
		"member alone":      "11 09 09000000 0100 0101 ff",
		"NaN":               "05 01 0161 000000000000f87f",
		"NaN as text":       "11 0e 0e000000 0200 0101 836e616e04 ff",
		"wrong count":       "14 09 09000000 0200 0101 ff",
		"empty integers":    "0b 08 00000000 ffffffff",
		"copy of nothing":   "00 c3 02 03 2000",
		"long inflation":    "00 c3 04 03 0061 2000",
		"short inflation":   "00 c3 04 05 0061 2000",
		"no window":         "1a 00 00 0001 0000 0000 01 00 00 00 00 00 00",
		"no owner":          group + "01" + raw + date + "01 00",
		"two owners":        group + "01" + raw + date + "01 02 0161" + date + "01" + raw + "0162" + date + "01" + raw,
		"owned, not listed": group + "00 01 0161" + date + "01" + raw,
	} {
		_, err := decode(Seal(golden.Hex(value)), 1<<20)
		require.ErrorIs(t, err, ErrFormat, fault)
	}
}

func TestAWrongLengthOfAStreamIsMendedFromLevelThree(t *testing.T) {
	payload := Seal(golden.Hex("13 00 01 0100 0000 0000 01 00"))
	v, err := decode(payload, 1<<20)
	require.NoError(t, err)
	require.Empty(t, v.Stream.Entries)
	_, err = DecodeInParts(payload, release.Second, unlimited{}, func(Value) bool { return true })
	require.ErrorIs(t, err, ErrFormat)
	_, err = Decode(payload, unlimited{})
	require.ErrorIs(t, err, ErrFormat)
}

func TestInflationIsPaidFirst(t *testing.T) {
	_, err := decode(Seal(golden.Hex("00 c3 02 807fffffff 0061")), 1<<20)
	require.ErrorIs(t, err, ErrBudget)
}

func FuzzDecode(f *testing.F) {
	recorded(f, func(_, _ string, payload []byte) { f.Add(payload[:len(payload)-footerSize]) })
	f.Fuzz(func(t *testing.T, value []byte) {
		payload := Seal(slices.Clone(value))
		joined, _, partsErr := decodeParts(payload, 1<<21)
		v, err := decode(payload, 1<<20)
		if err != nil {
			return
		}
		require.NoError(t, partsErr)
		require.Equal(t, v, joined)
		if v.Stream != nil {
			if _, err := v.Stream.Rows(); err != nil {
				return
			}
			for _, g := range v.Stream.Groups {
				for i := range g.Consumers {
					g.Consumers[i].Active = 0 // the written format lacks it
				}
			}
		}
		again, err := decode(v.Encode(), 1<<30)
		require.NoError(t, err)
		require.Equal(t, v, again)
	})
}
