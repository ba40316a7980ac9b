package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSummaryShowsFailuresCrashesAndSkips(t *testing.T) {
	const events = `{"Action":"build-output","Output":"x.go:1: syntax error\n"}
{"Action":"output","Package":"p","Test":"Passes","Output":"    a_test.go:1: noise\n"}
{"Action":"pass","Package":"p","Test":"Passes"}
{"Action":"output","Package":"p","Test":"Skips","Output":"    a_test.go:2: seed 1\n"}
{"Action":"output","Package":"p","Test":"Skips","Output":"    a_test.go:3: needs root\n"}
{"Action":"output","Package":"p","Test":"Skips","Output":"--- SKIP: Skips\n"}
{"Action":"skip","Package":"p","Test":"Skips"}
{"Action":"output","Package":"p","Test":"Fails","Output":"=== RUN   Fails\n"}
{"Action":"output","Package":"p","Test":"Fails","Output":"--- FAIL: Fails\n"}
{"Action":"fail","Package":"p","Test":"Fails"}
{"Action":"output","Package":"p","Test":"Crashes","Output":"panic: nil\n"}
{"Action":"output","Package":"p","Output":"FAIL p\n"}
{"Action":"fail","Package":"p"}`
	var out strings.Builder
	require.NoError(t, summarize(&out, strings.NewReader(events)))
	require.Equal(t, `x.go:1: syntax error
--- FAIL: Fails
FAIL p
--- UNFINISHED: p Crashes
panic: nil

Left out: needs root
    p Skips
`, out.String())
}
