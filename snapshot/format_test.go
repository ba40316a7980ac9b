package snapshot

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
)

// Another program produced these golden files.
const (
	goldenFront = `
		6469736b76736e70 0100 0201 1e4c2f4d
		03000000 1100000000000000 0200000000000000 2a00000000000000 0700000000000000 15cd5b0700000000
		1211000000000000 0201000000000000 010203 d9d114aa`
	// The records "hello" and "".
	goldenStored = goldenFront + `
		01 01 0000 0d000000 0d000000 37c58c07 0224eaa9
		0500000068656c6c6f00000000
		6469736b76656e64 0100000000000000 0200000000000000 0500000000000000 c000000000000000
		0be41a9a70a92911ff70e31fbd91166b44ebb64a5633084806b8debc4773b824 ac947d03`
	// The records "hello", "" and forty times "a", compressed.
	goldenS2 = goldenFront + `
		01 02 0000 39000000 17000000 9d5703c7 84bac874
		39440500000068656c6c6f0000000028000000619a0100
		6469736b76656e64 0100000000000000 0300000000000000 2d00000000000000 ca00000000000000
		d2e245718dfb48cc73e7848ee36f2dbb03f03e7dcd55018962badd87ab2e4503 fcadc081`

	// The records of goldenStored at the levels 0.4 and 0.5.
	goldenFields = `
		03000000 1100000000000000 0200000000000000 2a00000000000000 0700000000000000 15cd5b0700000000
		1211000000000000 0201000000000000 010203 d9d114aa`
	goldenRecords = `
		0500000068656c6c6f00000000
		6469736b76656e64 0100000000000000 0200000000000000 0500000000000000 c000000000000000`
	goldenFourth = `6469736b76736e70 0100 0400 2f9e8bd6` + goldenFields + `
		01 01 0000 0d000000 0d000000 37c58c07 0224eaa9` + goldenRecords + `
		474e7df671301783059abd57263333406343f7e2df239de7e5494a8c98a790d7 df3bafcd`
	goldenFifth = `6469736b76736e70 0200 0500 618f0ba7` + goldenFields + `
		01 01 0000 0d000000 0d000000 00000000 af49aaf5` + goldenRecords + `
		0bfd3dcf849e77c657760a65faf4085d 00000000000000000000000000000000 9e407710`
	// The same at level 0.8, with a peak.
	goldenPeak = `6469736b76736e70 0300 0800 ca1f72ba
		03000000 1100000000000000 0200000000000000 2a00000000000000 0700000000000000 15cd5b0700000000
		1211000000000000 0201000000000000 010203 2221000000000000 feffffffffffffff 706e346d
		01 01 0000 0d000000 0d000000 00000000 df0894b1 0500000068656c6c6f00000000
		6469736b76656e64 0100000000000000 0200000000000000 0500000000000000 d000000000000000
		35e306db5d73f98f515cc19463c572c8 00000000000000000000000000000000 4944273c`
)

var goldenHeader = Header{Cluster: 0x11, Group: 2, Slot: 42, Config: 7, LogTime: 123456789, Level: 0x0102, StateDigest: 0x1112, WallOffset: 258, State: []byte{1, 2, 3}}

func TestGoldenBytes(t *testing.T) {
	hello, empty, as := []byte("hello"), []byte{}, bytes.Repeat([]byte("a"), 40)

	for level, text := range map[release.Level]string{release.Fourth: goldenFourth, release.Fifth: goldenFifth} {
		d, h := vfs.NewMem(), goldenHeader
		h.Level = uint16(level)
		info, err := Create(d, memDir, h, func(add func([]byte) error) error {
			return errors.Join(add(hello), add(empty))
		})
		require.NoError(t, err)
		require.Equal(t, hex.EncodeToString(golden.Hex(text)), hex.EncodeToString(bytesOf(t, d, info)))
		records, err := readAll(golden.Hex(text))
		require.NoError(t, err)
		require.Equal(t, [][]byte{hello, empty}, records)
	}

	// The output of S2 may change between versions, but old output must remain readable.
	for name, file := range map[string]struct {
		text string
		want [][]byte
	}{
		"stored": {goldenStored, [][]byte{hello, empty}},
		"S2":     {goldenS2, [][]byte{hello, empty, as}},
	} {
		records, err := readAll(golden.Hex(file.text))
		require.NoError(t, err, name)
		require.Equal(t, file.want, records, name)
		s, err := scan("mem", bytes.NewReader(golden.Hex(file.text)), int64(len(golden.Hex(file.text))))
		require.NoError(t, err, name)
		require.Equal(t, goldenHeader, s.info.Header, name)
	}
}

func TestHeaderKeepsAPeak(t *testing.T) {
	d, h := vfs.NewMem(), goldenHeader
	h.Level = uint16(release.DateLeaps)
	h.PeakDate, h.PeakOffset = 0x2122, -2
	info, err := Create(d, memDir, h, func(add func([]byte) error) error { return errors.Join(add([]byte("hello")), add(nil)) })
	require.NoError(t, err)
	file := bytesOf(t, d, info)
	require.Equal(t, hex.EncodeToString(golden.Hex(goldenPeak)), hex.EncodeToString(file))
	s, err := scan("mem", bytes.NewReader(file), int64(len(file)))
	require.NoError(t, err)
	require.Equal(t, h, s.info.Header)
}

func TestAllVersionsCheckEachByteAndTheirDigest(t *testing.T) {
	for _, text := range []string{goldenFourth, goldenFifth, goldenPeak} {
		file := golden.Hex(text)
		foot := len(file) - footerSize
		for at := range file {
			b := bytes.Clone(file)
			b[at] ^= 4
			if foot+digestOffset <= at && at < len(b)-crcSize {
				binary.LittleEndian.PutUint32(b[len(b)-crcSize:], crc32.Checksum(b[foot:len(b)-crcSize], castagnoli))
			}
			_, err := readAll(b)
			require.ErrorAs(t, err, new(*CorruptionError), "offset %d", at)
		}
	}
}

// readAll reads b with a scanner, and again record by record.
func readAll(b []byte) ([][]byte, error) {
	s, err := scan("mem", bytes.NewReader(b), int64(len(b)))
	if err != nil {
		return nil, err
	}
	verifyErr := s.all()
	s, err = scan("mem", bytes.NewReader(b), int64(len(b)))
	if err != nil {
		return nil, err
	}
	f, err := vfs.Create(vfs.NewMem(), "unused")
	if err != nil {
		return nil, err
	}
	r := &Reader{f: f, scan: s, info: s.info}
	defer r.Close()
	var records [][]byte
	for {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			return records, verifyErr
		}
		if err != nil {
			if verifyErr == nil || verifyErr.Error() != err.Error() {
				panic("Verify and Next do not agree")
			}
			return nil, err
		}
		records = append(records, bytes.Clone(record))
	}
}

// reseal corrects all checksums of a file, as far as its lengths make sense, so that the
// later checks are tested.
func reseal(b []byte) []byte {
	b = bytes.Clone(b)
	le := binary.LittleEndian
	if len(b) < minFile {
		return b
	}
	le.PutUint32(b[12:], crc32.Checksum(b[:12], castagnoli))
	n := int(le.Uint32(b[16:]))
	if versionOf(b) == versionPeak {
		n += peakSize
	}
	end := len(b) - footerSize
	if n > MaxState || headerFixedSize+n+crcSize > end {
		return b
	}
	at := headerFixedSize + n
	le.PutUint32(b[at:], crc32.Checksum(b[:at], castagnoli))
	for at += crcSize; at+blockHeadSize <= end; {
		head := b[at : at+blockHeadSize]
		raw, stored := int(le.Uint32(head[4:])), int(le.Uint32(head[8:]))
		if stored > end-at-blockHeadSize || raw > maxBlock {
			break
		}
		body := b[at+blockHeadSize : at+blockHeadSize+stored]
		if codec(head[1]) == codecStored {
			le.PutUint32(head[12:], versionOf(b).rawSum(codecStored, body))
		} else {
			out := make([]byte, raw)
			if expand(out, body) == nil {
				le.PutUint32(head[12:], crc32.Checksum(out, castagnoli))
			}
		}
		sealBlock(b[at:at+blockHeadSize+stored], int64(at))
		at += blockHeadSize + stored
	}
	foot := b[end:]
	le.PutUint64(foot[32:], uint64(len(b)))
	digest := newDigester(versionOf(b))
	digest.add(b[:end+digestOffset])
	sum := digest.sum()
	copy(foot[digestOffset:], sum[:])
	le.PutUint32(foot[footerSize-crcSize:], crc32.Checksum(foot[:footerSize-crcSize], castagnoli))
	return b
}
