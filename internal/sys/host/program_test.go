package host

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyUnchangedPagesOfTheProgramAreReleased(t *testing.T) {
	const program = "/opt/my programs/diskvd"
	var smaps string
	for i, m := range []struct {
		access, file    string
		anonymous, swap int
	}{
		{"r-xp", program, 0, 0},
		{"r-xp", program, 4, 0},
		{"r--p", program, 0, 4},
		{"rw-p", program, 0, 0},
		{"r--p", "/usr/lib/libc.so.6", 0, 0},
		{"r--p", "", 0, 0},
		{"r--p", program, 0, 0},
	} {
		smaps += fmt.Sprintf("%08x-%08x %s 00000000 fe:00 7    %s\nRss:  64 kB\nAnonymous:  %d kB\nSwap:  %d kB\nVmFlags: rd mr\n",
			i<<16, (i+1)<<16, m.access, m.file, m.anonymous, m.swap)
	}
	require.Equal(t, []mapping{{0, 1 << 16}, {6 << 16, 7 << 16}}, unchangedMappings(smaps, program))
}

func TestReleasedProgramLeavesTheResidentMemory(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux lists the mappings")
	}
	ofFiles := func() int64 { return int64(Resident()) - Anonymous() }
	ofFiles() // maps its own code
	before := ofFiles()
	ReleaseProgram()
	require.Less(t, ofFiles(), before)
}
