package origin_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/state/origin"
	"diskv/internal/wire"
)

func ending(upload uint64, refusal string) string {
	return string(origin.Ending{Upload: upload, Refusal: []byte(refusal)}.Append(nil))
}

// records returns the records of member 1 in an image.
func records(t *origin.Table) [][]byte {
	all := [][]byte{t.Append(nil, 1)}
	for part := range t.Parts(1) {
		all = append(all, t.AppendPart(nil, 1, part))
	}
	return all
}

func restored(slot uint64, records ...[]byte) (*group, error) {
	g := &group{slot: slot}
	for _, record := range records {
		in := wire.NewReader(record)
		g.Read(in, slot)
		if err := in.Close(); err != nil {
			return nil, err
		}
	}
	return g, nil
}

func TestAWholeExecutesThePiecesOnceAndInOrder(t *testing.T) {
	g := registered(t)
	require.Empty(t, g.apply(origin.Upload, 7, 1, 6, ""))
	g.apply(origin.Piece, 7, 1, 2, "XX") // after a gap
	g.apply(origin.Piece, 7, 1, 0, "ab")
	require.Equal(t, "small", g.apply(origin.Command, 7, 1, 0, "small"))
	g.apply(origin.Upload, 7, 1, 6, "") // late copies
	g.apply(origin.Piece, 7, 1, 0, "ab")
	g.apply(origin.Piece, 7, 2, 2, "XX")    // of another upload
	g.apply(origin.Piece, 7, 1, 2, "XXXXX") // too long
	g.apply(origin.Piece, 7, 1, 2, "cdef")
	require.EqualValues(t, 6, g.Unfinished())
	require.Equal(t, "abcdef", g.apply(origin.Whole, 7, 2, 0, ending(1, "")))

	require.Empty(t, g.apply(origin.Whole, 7, 2, 0, ending(1, "")))
	g.apply(origin.Upload, 7, 1, 6, "")
	g.apply(origin.Piece, 7, 1, 0, "ab")
	require.Zero(t, g.Unfinished())
	require.Equal(t, []string{"small", "abcdef"}, g.executed)
}

func TestAnUploadEndsWithoutAnExecution(t *testing.T) {
	for name, end := range map[string]func(g *group){
		"a missing piece": func(g *group) {
			require.Equal(t, origin.Incomplete, g.apply(origin.Whole, 7, 1, 0, ending(1, "")))
		},
		"a refusal": func(g *group) {
			g.apply(origin.Piece, 7, 1, 2, "c")
			require.Equal(t, "-no", g.apply(origin.Whole, 7, 1, 0, ending(1, "-no")))
		},
		"the leader": func(g *group) {
			g.apply(origin.Piece, 7, 1, 2, "c")
			g.apply(origin.Upload, 7, 1, 0, "")
			require.Equal(t, origin.Incomplete, g.apply(origin.Whole, 7, 1, 0, ending(1, "")))
		},
		"the next process": func(g *group) { g.apply(origin.Register, 8, 1, g.slot, "") },
	} {
		g := registered(t)
		g.apply(origin.Upload, 7, 1, 3, "")
		g.apply(origin.Piece, 7, 1, 0, "ab")
		end(g)
		require.Zero(t, g.Unfinished(), name)
		require.Empty(t, g.executed, name)
	}
}

func TestUploadsLineUpByTheirAnnouncements(t *testing.T) {
	g := registered(t)
	g.apply(origin.Register, 8, 0, 0, "")
	g.apply(origin.Upload, 7, 1, 30, "")
	g.apply(origin.Upload, 8, 1, 40, "")
	require.Equal(t, origin.Progress{Upload: 1, Length: 30}, g.Progress(1))
	require.Equal(t, origin.Progress{Upload: 1, Length: 40, Ahead: 30}, g.Progress(0))
	g.apply(origin.Upload, 7, 1, 0, "")
	require.Zero(t, g.Progress(0).Ahead)
}

func TestAnUploadContinuesAfterAnImage(t *testing.T) {
	g, first := registered(t), strings.Repeat("0123456789", 250_000)
	g.apply(origin.Upload, 7, 1, uint64(len(first)+1), "")
	g.apply(origin.Piece, 7, 1, 0, first)
	image := g.Table
	g.apply(origin.Piece, 7, 1, uint64(len(first)), "!")

	all := records(&image)
	require.Len(t, slices.Concat(all...), int(image.Bytes()))
	back, err := restored(g.slot, all...)
	require.NoError(t, err)
	back.apply(origin.Piece, 7, 1, uint64(len(first)), "?")
	require.Equal(t, first+"?", back.apply(origin.Whole, 7, 1, 0, ending(1, "")))

	_, err = restored(g.slot, all[1:]...)
	require.ErrorIs(t, err, wire.ErrBadValue, "without its origin")
	_, err = restored(g.slot, all[0], all[3], all[1])
	require.ErrorIs(t, err, wire.ErrBadValue, "after the last part")
}

var (
	goldenWhole = golden.Hex(`
		4f 0a            // tag, whole
		0700000000000000 // origin
		0100000000000000 // number
		0300000000000000 // seen
		0500000000000000 // upload
		2d               // refusal`)
	goldenPart = golden.Hex(`
		81               // upload of member 1
		0500000000000000 // number
		0200000000000000 // since
		0300000000000000 // length
		02000000 6162    // part`)
)

func TestGoldenBytesOfUploads(t *testing.T) {
	require.Equal(t, []origin.Kind{8, 9, 10}, []origin.Kind{origin.Upload, origin.Piece, origin.Whole})
	require.Equal(t, goldenWhole, origin.Head{Kind: origin.Whole, Origin: 7, Number: 1, Seen: 3}.Append(nil, []byte(ending(5, "-"))))
	g := registered(t)
	g.apply(origin.Upload, 7, 5, 3, "")
	g.apply(origin.Piece, 7, 5, 0, "ab")
	require.Equal(t, [][]byte{goldenPart}, records(&g.Table)[1:])
}

func FuzzReadUpload(f *testing.F) {
	f.Add(goldenPart, goldenWhole[origin.HeadBytes:])
	f.Fuzz(func(t *testing.T, part, body []byte) {
		g, err := restored(9, goldenEntry, part)
		if err != nil || part[0] < origin.MaxMembers {
			return
		}
		require.True(t, bytes.Equal(part, records(&g.Table)[1]))
		before := g.Progress(1)
		require.NotEmpty(t, g.apply(origin.Whole, 7, 3, 0, string(body)))
		for _, command := range g.executed {
			require.Len(t, command, before.Length)
		}
	})
}
