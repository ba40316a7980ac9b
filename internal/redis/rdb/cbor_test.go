package rdb

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
)

var cborSamples = map[string]string{
	"a3 617a 19012c 6161 83 f4 f5 f6 60 a0":    `{"z":300,"a":[false,true,null],"":{}}`,
	"82 1bffffffffffffffff 3b7fffffffffffffff": `[18446744073709551615,-9223372036854775808]`,
	"65 220a5cc3a4": `"\"\u000a\\ä"`,
	"84 f93c00 f934cd fa3e99999a fb3fb999999999999a": `[1.0,0.300048828125,0.30000001192092896,0.1]`,
	"84 d84041ff d84841ff d84542feff d84d42feff":     `[[255],[-1],[65534],[-2]]`,
	"83 d84644ffffffff d84e44ffffffff d84740":        `[[4294967295],[-1],[]]`,
	"d84f 48 feffffffffffffff":                       `[-2]`,
	"d854 48 cd34 48c2 0100 ff7b":                    `[0.3,-3.14,6e-08,65504.0]`,
	"da00010000 44 9a3e 80bf":                        `[0.3,-1.0]`,
	"82 d855449a99993e d856489a9999999999b93f":       `[[0.3],[0.1]]`,
	strings.Repeat("81", 128) + "00":                 strings.Repeat("[", 128) + "0" + strings.Repeat("]", 128),
}

func documentOf(version int, content []byte) Value {
	return Value{Kind: KindModule, Module: &Module{Name: "ReJSON-RL", Version: version, Items: []ModuleItem{{Tag: ModuleText, Text: content}}}}
}

func TestCBORBecomesText(t *testing.T) {
	for encoded, want := range cborSamples {
		v := documentOf(4, golden.Hex(encoded))
		got, err := DecodeInParts(v.Encode(), release.Current, unlimited{}, nil)
		require.NoError(t, err, encoded)
		require.Equal(t, documentOf(3, []byte(want)), got)

		got, err = DecodeInParts(v.Encode(), release.Third, unlimited{}, nil)
		require.NoError(t, err)
		require.Equal(t, v, got)
	}
}

func TestAnUnreadableDocumentCostsOnlyItsKey(t *testing.T) {
	all := []Value{documentOf(5, []byte{0})}
	for _, encoded := range []string{"", "00 00", "a1 00 00", "41 00", "9f ff", "f7", "f97c00", "3bffffffffffffffff", "d845 41 00", "c1 40",
		"9bffffffffffffffff", "7bffffffffffffffff", strings.Repeat("81", 129) + "00"} {
		all = append(all, documentOf(4, golden.Hex(encoded)))
	}
	for _, v := range all {
		_, err := DecodeInParts(v.Encode(), release.Current, unlimited{}, nil)
		require.ErrorAs(t, err, new(ForeignError), "%x", v.Module.Items[0].Text)
	}
	_, err := textOfCBOR(append(golden.Hex("d840 59 1000"), make([]byte, 4096)...), release.Current, new(allowance(10_000)))
	require.ErrorIs(t, err, ErrBudget)
}

func TestOldLogsKeepTheDigitsOfTheirGo(t *testing.T) {
	v := documentOf(4, golden.Hex("d855 4c 00008039 000080b9 9a99993e"))
	for level, want := range map[release.Level]string{
		release.Sixth: "[0.00024414063,-0.00024414063,0.3]", release.Seventh: "[0.00024414062,-0.00024414062,0.3]",
	} {
		got, err := DecodeInParts(v.Encode(), level, unlimited{}, nil)
		require.NoError(t, err)
		require.Equal(t, documentOf(3, []byte(want)), got)
	}
}

func FuzzCBOR(f *testing.F) {
	for encoded := range cborSamples {
		f.Add(golden.Hex(encoded))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if text, err := textOfCBOR(b, release.Current, new(allowance(1<<20))); err == nil {
			require.True(t, json.Valid(text), "%s", text)
		}
	})
}
