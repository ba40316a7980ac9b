// Record writes the data that tests/releases keeps of a release. Run it once, at the root of
// a checkout of the release:
//
//	go run ./tests/releases/record tests/releases/testdata/0.2
package main

import (
	"log"
	"os"
	"path/filepath"
)

func main() {
	log.SetFlags(log.Lshortfile)
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./tests/releases/record DIRECTORY")
	}
	parts := []struct {
		name   string
		record func(dir string)
	}{
		{"log", recordLog},
		{"sites", recordSites},
		{"programs", recordPrograms},
	}
	for _, part := range parts {
		dir := must(filepath.Abs(filepath.Join(os.Args[1], part.name)))
		if _, err := os.Stat(dir); err == nil {
			log.Printf("%s exists and stays", dir)
			continue
		}
		check(os.MkdirAll(dir, 0o755))
		part.record(dir)
	}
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
