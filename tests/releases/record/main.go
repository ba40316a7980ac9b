// Record writes the data that tests/releases keeps of a release. Run it once, with the product
// code of the release; tests/releases/record.sh does that.
//
// The interrupted sites need only the programs of a release. With their directory as a second argument, it records only those.
package main

import (
	"log"
	"os"
	"path/filepath"

	"diskv/tests/releases/site"
	"diskv/tests/support/process"
)

func main() {
	log.SetFlags(log.Lshortfile)
	if len(os.Args) == 3 {
		built := process.Programs(must(filepath.Abs(os.Args[2])))
		recordInterrupted(func(f func(process.Programs)) { withBuilt(built, f) })
		return
	}
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./tests/releases/record DIRECTORY [PROGRAMS]")
	}
	recordPart("log", recordLog)
	for _, s := range site.All {
		recordPart("sites/"+s.Name, func(dir string) {
			withPrograms(func(p process.Programs) { recordSite(s, p, dir) })
		})
	}
	recordInterrupted(withPrograms)
	recordPart("programs", recordPrograms)
}

// recordPart fills a directory of the recording, unless it exists.
func recordPart(name string, record func(dir string)) {
	dir := must(filepath.Abs(filepath.Join(os.Args[1], name)))
	if _, err := os.Stat(dir); err == nil {
		log.Printf("%s exists and stays", dir)
		return
	}
	check(os.MkdirAll(dir, 0o755))
	record(dir)
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
