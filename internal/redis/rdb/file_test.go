package rdb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/golden"
	"diskv/internal/release"
)

func fileOf(head string, body []byte) []byte {
	b := append(append([]byte(head), body...), opEnd)
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

func readRecords(in io.Reader) (all []Record, err error) {
	err = ReadFile(bufio.NewReader(in), func(r *Record) error {
		kept := *r
		kept.Value.Strings, kept.Value.Scores = slices.Clone(r.Value.Strings), slices.Clone(r.Value.Scores)
		all = append(all, kept)
		return nil
	})
	return all, err
}

const (
	moduleSeries = "81 4d20c1f9360f1003 " // TSDB-TYPE, version 3
	moduleData   = "01 05 02 06 03 00000000 04 0000000000000000 05 0161 05 c001 05 c3 04 05 0061 4000 00 "
	rawOne       = " 0000000000000000 0000000000000001 "
	noDate       = " 0000000000000000 "
)

// rareValues has the encodings that no server of the tests writes, or writes only on request.
var rareValues = []struct {
	name    string
	version uint16
	value   string
	want    Value
}{
	{"scores as text", 6, "03 03 0161 03312e35 0162 fe 0163 ff", Value{Kind: KindZSet, Strings: words("a b c"), Scores: []float64{1.5, math.Inf(1), math.Inf(-1)}}},
	{"zipmap", 2, "09 11 02 0161 01 02 62 0000 fe01000000 63 00 00 ff", Value{Kind: KindHash, Strings: words("a b c ")}},
	{"ziplist", 6, "0a 10 10000000 0d000000 0200 000161 03f2 ff", Value{Kind: KindList, Strings: words("a 1")}},
	{"dates of Valkey", 80, "16 02 0161 0162 ffffffffffffffff 0163 0164 e803000000000000", Value{Kind: KindHash, Strings: words("a b c d"), Dates: []int64{0, 1000}}},
	{"dates of a candidate", 12, "16 01 43e8 0161 0162", Value{Kind: KindHash, Strings: words("a b"), Dates: []int64{1000}}},
	{"packed dates of a candidate", 12, "17 0f 0f000000 0300 816102 816202 0501 ff", Value{Kind: KindHash, Strings: words("a b"), Dates: []int64{5}}},
	{"dates", 12, "18 e803000000000000 02 03 0161 0162 00 0163 0164", Value{Kind: KindHash, Strings: words("a b c d"), Dates: []int64{1002, 0}}},
	{"packed dates", 12, "19" + noDate + "0f 0f000000 0300 816102 816202 0001 ff", Value{Kind: KindHash, Strings: words("a b")}},
	{"metadata", 13, "f3 01 00000000 " + moduleData + "00 0161", Value{Strings: words("a")}},
	{"miscounted stream", 9, "0f 00 01 0100 00", Value{Kind: KindStream, Stream: &stream.Content{Last: id(1, 0)}}},
	{"producers", 13, "1a 00 00 0001 0000 0000 01 00 4064 4064 01 0170 01 0169 0001 01 00",
		Value{Kind: KindStream, Stream: &stream.Content{Last: id(0, 1), Added: 1, Window: stream.Window{Duration: 100, Messages: 100, Added: 1},
			Messages: []stream.Message{{Producer: []byte("p"), IID: []byte("i"), ID: id(0, 1)}}}}},
	{"released entries", 14, "1b 00 00 0001 0000 0000 01 01 0167 0001 01 01" + rawOne + noDate + "02 00 01" + rawOne + "4064 4064 00 00 00",
		Value{Kind: KindStream, Stream: &stream.Content{Last: id(0, 1), Added: 1, Groups: []stream.GroupContent{{
			Name: []byte("g"), Last: id(0, 1), Read: 1,
			Consumers: []stream.Consumer{{Name: []byte{}, Active: stream.NeverActive}},
			Pending:   []stream.Pending{{ID: id(0, 1), Deliveries: 2, Consumer: []byte{}}},
		}}}}},
}

func TestRareEncodings(t *testing.T) {
	for _, c := range rareValues {
		payload := sealAs(c.version, c.value)
		got, err := decode(payload, 1<<20)
		require.NoError(t, err, c.name)
		require.Equal(t, c.want, got, c.name)
		_, err = Decode(sealAs(VersionRedis74, c.value), unlimited{})
		require.ErrorIs(t, err, ErrFormat, c.name)
	}
	_, err := decode(sealAs(VersionValkey9, "18 e803000000000000 01 03 0161 0162"), 1<<20)
	require.ErrorContains(t, err, "format 80 has no type 24")
	_, err = decode(sealAs(9, "07"+moduleSeries+moduleData), 1<<20)
	require.EqualError(t, err, "diskv has no module type TSDB-TYPE")
}

var sampleFile = fileOf("REDIS0014", golden.Hex(`
	fa 0161 c005                       // aux
	f7`+moduleSeries+`0201`+moduleData+` // aux of a module
	f5 0178                            // library
	f6 016e 034c5541 01 0164 0178      // library of a candidate
	fe 03 fb 0201 f4 010203            // database, sizes, slot
	fc e803000000000000 f8 05 f9 06 00 016b 0176
	fd 02000000 01 016c 01 0165
	07 016d`+moduleSeries+moduleData+`
	1c 0172 03 01 00 00 03 017a 05 01 0c00000000000000 06 00 0161
	f3 01 00a3c428 00 02 0173 01 0161`))

func TestRecordsOfAFile(t *testing.T) {
	for _, in := range []io.Reader{bytes.NewReader(sampleFile), iotest.OneByteReader(bytes.NewReader(sampleFile))} {
		records, err := readRecords(in)
		require.NoError(t, err)
		var got []string
		for _, r := range records {
			got = append(got, fmt.Sprintf("%d %d %s %d %q %s %s%s", r.Type, r.DB, r.Key, r.Expiry, r.Text, r.Value.Strings, string(r.Foreign), r.Lost))
		}
		require.Equal(t, []string{
			`2 0 a 0 "5" [] []`,
			`4 0 TSDB-TYPE 0 "" [] []`,
			`3 0  0 "x" [] []`,
			`3 0  0 "#!LUA name=n\nx" [] []`,
			`0 3 k 1000 "" [v] []`,
			`0 3 l 2000 "" [e] []`,
			`1 3 m 0 "" [] module type TSDB-TYPE[]`,
			`1 3 r 0 "" [] arrays of Redis 8.8[]`,
			`0 3 s 0 "" [a] [the metadata KMSj of a module is left out]`,
		}, got)
	}
	records, err := readRecords(bytes.NewReader(fileOf("VALKEY080", golden.Hex("f3 016a 01 0102 00 016b 0176"))))
	require.NoError(t, err)
	require.Len(t, records, 1)
}

func TestReaderStopsAtTheEndOfTheFile(t *testing.T) {
	for _, file := range [][]byte{sampleFile, []byte("REDIS0004\xff")} {
		ignore := func(*Record) error { return nil }
		in := bufio.NewReaderSize(bytes.NewReader(append(slices.Clone(file), "more"...)), 32)
		require.NoError(t, ReadFile(in, ignore))
		rest, _ := io.ReadAll(in)
		require.Equal(t, "more", string(rest))
		silent := io.MultiReader(bytes.NewReader(file), iotest.ErrReader(errors.New("this read would block")))
		require.NoError(t, ReadFile(bufio.NewReader(silent), ignore))
	}
}

func TestDamageIsFoundWithItsOffset(t *testing.T) {
	for n := range len(sampleFile) {
		_, err := readRecords(bytes.NewReader(sampleFile[:n]))
		require.ErrorIs(t, err, ErrTruncated)
		require.ErrorContains(t, err, fmt.Sprint("at offset ", n))

		flipped := slices.Clone(sampleFile)
		flipped[n] ^= 0x20
		_, err = readRecords(bytes.NewReader(flipped))
		require.ErrorAs(t, err, new(*FileError), "byte %d", n)
		intact, err := Intact(bytes.NewReader(flipped), int64(len(flipped)))
		require.NoError(t, err)
		require.False(t, intact)
	}
	offsets := func(read func(*bufio.Reader, func(*Record) error) error) (all []int64) {
		require.NoError(t, read(bufio.NewReader(bytes.NewReader(sampleFile)), func(r *Record) error {
			all = append(all, r.Offset)
			return nil
		}))
		return all
	}
	require.Equal(t, offsets(ReadFile), offsets(ReadIntactFile))
	intact, err := Intact(bytes.NewReader(sampleFile), int64(len(sampleFile)))
	require.NoError(t, err)
	require.True(t, intact)
	_, err = readRecords(bytes.NewReader(fileOf("REDIS0009", golden.Hex("06 016b"+moduleSeries))))
	require.ErrorContains(t, err, `in key "k": diskv has no module type TSDB-TYPE`)
}

func TestLyingLengthsTakeNoMemory(t *testing.T) {
	for _, value := range []string{"00 016b 801f000000", "01 016b 01 801f000000", "01 016b 01 c3 02 801f000000 0061", "01 016b 81ffffffffffffffff", "00 81ffffffffffffffff"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := readRecords(bytes.NewReader(fileOf("REDIS0010", golden.Hex(value))))
		runtime.ReadMemStats(&after)
		require.Error(t, err, value)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(4<<20), value)
	}
}

func TestLongStringsArriveInParts(t *testing.T) {
	const copies = 3 * partBytes / 264
	lzf := append([]byte("\x04hello"), bytes.Repeat([]byte{0xe0, 0xff, 4}, copies)...)
	want := []byte(strings.Repeat("hello", 264*copies)[:5+264*copies])
	for _, value := range [][]byte{appendString(nil, want), append(appendNumbers([]byte{stringLZF}, uint64(len(lzf)), uint64(len(want))), lzf...)} {
		records, err := readRecords(bytes.NewReader(fileOf("REDIS0010", append([]byte("\x00\x01k"), value...))))
		require.NoError(t, err)
		require.Len(t, records, 3)
		var fromFile, fromPayload []byte
		for i, r := range records {
			require.Equal(t, []bool{i == 0, i == 2}, []bool{r.First, r.Last})
			fromFile = append(fromFile, r.Value.Strings[0]...)
		}
		payload := Seal(append([]byte{0}, value...))
		require.NoError(t, ReadPayload(bytes.NewReader(payload), int64(len(payload)), Record{}, func(r *Record) error {
			fromPayload = append(fromPayload, r.Value.Strings[0]...)
			return nil
		}))
		require.True(t, bytes.Equal(want, fromFile) && bytes.Equal(want, fromPayload))
	}
}

func TestChecksumIsThatOfJones(t *testing.T) {
	require.Equal(t, uint64(0xe9c6d914c4b8d9ca), checksum(0, []byte("123456789")))
	require.Equal(t, ^crc64.Update(math.MaxUint64, &jones[0], sampleFile), checksum(checksum(0, sampleFile[:13]), sampleFile[13:]))
	long := bytes.Repeat(sampleFile, 7*laneBytes/len(sampleFile)+1)
	for _, cut := range []int{0, 13, 3*laneBytes - 1, 3 * laneBytes} {
		require.Equal(t, ^crc64.Update(math.MaxUint64, &jones[0], long), checksum(checksum(0, long[:cut]), long[cut:]))
	}
}

func TestLibraries(t *testing.T) {
	payload := EncodeLibraries([]string{"a", "bc"})
	require.Equal(t, Seal(golden.Hex("f5 0161 f5 026263")), payload)
	sources, err := DecodeLibraries(payload, unlimited{}, release.Current)
	require.NoError(t, err)
	require.Equal(t, words("a bc"), sources)
	_, err = DecodeLibraries(Seal(golden.Hex("f5 0161 00 0162")), unlimited{}, release.Current)
	require.ErrorIs(t, err, ErrFormat)

	clear(payload[len(payload)-8:])
	_, err = DecodeLibraries(payload, unlimited{}, release.Third)
	require.ErrorIs(t, err, ErrFooter)
	sources, err = DecodeLibraries(payload, unlimited{}, release.Redis88Payloads)
	require.NoError(t, err)
	require.Equal(t, words("a bc"), sources)
}

func FuzzReadFile(f *testing.F) {
	f.Add(sampleFile)
	for _, c := range rareValues {
		value := golden.Hex(c.value)
		f.Add(fileOf("REDIS0014", slices.Insert(value, 1, 1, 'k')))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		whole, err := readRecords(bytes.NewReader(file))
		bytewise, errBytewise := readRecords(iotest.OneByteReader(bytes.NewReader(file)))
		require.Equal(t, err, errBytewise)
		require.Equal(t, whole, bytewise)
		_, _ = DecodeLibraries(Seal(slices.Clone(file)), new(allowance(1<<20)), release.Current)
	})
}

func TestRecordsOfRedis812(t *testing.T) {
	const protected = "f1 00 0170 0176 "
	all, err := readRecords(bytes.NewReader(fileOf("REDIS0017", golden.Hex("fc e803000000000000 "+protected+
		"21 0161 09 03616263  22 0162"+noDate+"03616263  23 0163"+noDate+"02 00 0178 43e8 0179  24 0164 43e8  00 016b 0176"))))
	require.NoError(t, err)
	require.Len(t, all, 6)
	require.Equal(t, []string{lostProtection}, all[0].Lost)
	require.EqualValues(t, 1000, all[0].Expiry)
	for i, name := range []string{"bitmaps", "members expire", "members expire", "rate limiters"} {
		require.Contains(t, all[1+i].Foreign, name)
	}
	require.Equal(t, words("v"), all[5].Value.Strings)
	require.Empty(t, all[5].Lost)

	payload := append(golden.Hex("f1 00 0176 1100"), make([]byte, 8)...)
	for level, want := range map[release.Level]error{release.Fourth: ErrFormat, release.Redis812Payloads: nil} {
		_, err := (&decoding{budget: unlimited{}, level: level}).decode(payload)
		require.ErrorIs(t, err, want)
	}
}
