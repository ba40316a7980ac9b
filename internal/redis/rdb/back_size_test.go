package rdb

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
)

func TestBothFormsOfBackSizes(t *testing.T) {
	for size, forms := range map[int][2]string{
		127: {"7f", "7f"}, 128: {"0180", "0180"}, 16382: {"7ffe", "7ffe"}, 16383: {"00ffff", "7fff"}, 16384: {"018080", "018080"},
		1<<21 - 1: {"00ffffff", "7fffff"}, 1<<28 - 1: {"00ffffffff", "7fffffff"},
	} {
		for i, form := range forms {
			require.Equal(t, golden.Hex(form), appendBackSize(nil, size, i == 1))
			for level, reads := range map[release.Level]bool{release.Third: form == forms[0], release.Current: true} {
				r := reader{decoding: &decoding{level: level}, rest: golden.Hex(form)}
				r.backSize(size)
				require.Equal(t, reads, r.err == nil && len(r.rest) == 0, "%s at %v", form, level)
			}
		}
	}
}
