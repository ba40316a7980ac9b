package replay

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"diskv/tests/support/process"
)

func kill(in *injection) {
	in.describe("killed; restart after %v", in.Lasts)
	process.Kill(in.members...)
	in.startAfter(in.Lasts)
}

// killAt kills a process at a selected moment, or after waiting for it in vain.
func killAt(in *injection) {
	const limit = 3 * time.Second
	m := in.members[0]
	switch in.random.IntN(4) {
	case 0:
		in.describe("killed at the reply to a write")
		before := in.load.Writes()
		in.within(limit, func() bool { return in.load.Writes() > before })
	case 1:
		in.describe("killed during a snapshot")
		in.within(limit, func() bool {
			files, _ := os.ReadDir(filepath.Join(m.Dir, "snapshot"))
			return slices.ContainsFunc(files, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) != ".snap" })
		})
	case 2:
		in.describe("killed during its start, three times")
		for range 3 {
			m.Kill()
			in.must(m.Start())
			in.sleep(in.millis(1, 150))
		}
	case 3:
		in.describe("killed during its shutdown and leadership transfer")
		in.must(m.Signal(syscall.SIGTERM))
		in.sleep(in.millis(0, 40))
	}
	m.Kill()
	in.startAfter(in.Lasts)
}

func pause(in *injection) {
	in.describe("paused for %v", in.Lasts)
	in.each((*process.Member).Pause)
	in.sleep(in.Lasts)
	in.each((*process.Member).Resume)
}
