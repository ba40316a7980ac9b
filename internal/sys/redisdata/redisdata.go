// Package redisdata finds the dump and the append-only files of a Redis whose place a member has taken.
//
// diskv neither loads nor writes these files. A new store beside them would answer as if the data were gone, and a backup
// job that copies them after BGSAVE would copy the same old data for ever. So both are refused until the files have moved.
package redisdata

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"diskv/internal/sys/conf"
	"diskv/internal/sys/dirnames"
	"diskv/internal/sys/input"
)

// Search says where Redis would keep its files.
type Search struct {
	DataDir    string           // of the member
	RedisDir   string           // the directive dir; empty for none
	Directives []conf.Directive // of the config file
}

// Files are the absolute paths of the data of Redis in one directory. Redis would load the first.
type Files []string

// Find returns the files of the first directory that has any. It also looks for otherNames.
func (s Search) Find(otherNames ...string) Files {
	names := append(s.names(), otherNames...)
	own := absolute(s.DataDir)
	var dirs []string
	if s.RedisDir != "" {
		dirs = append(dirs, absolute(s.RedisDir))
	}
	if filepath.Base(own) == dirnames.Subdirectory {
		dirs = append(dirs, filepath.Dir(own))
	}
	for _, dir := range dirs {
		if files := existing(dir, names); files != nil {
			return files
		}
	}
	entries, _ := os.ReadDir(own) // the start reports an unusable directory
	for _, e := range entries {
		if dirnames.OfRedis(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return existing(own, names)
}

// names returns the names of the files, in the order in which Redis prefers them. Without a config file, an
// append-only file shows that Redis has run with appendonly.
func (s Search) names() []string {
	values := map[string]string{"dbfilename": "dump.rdb", "appenddirname": "appendonlydir", "appendfilename": "appendonly.aof"}
	for _, d := range s.Directives {
		values[d.Name] = strings.Join(d.Args, " ")
	}
	dump, logs := []string{values["dbfilename"]}, []string{values["appenddirname"], values["appendfilename"]}
	if strings.EqualFold(values["appendonly"], "yes") || s.RedisDir == "" && len(s.Directives) == 0 {
		return slices.Concat(logs, dump)
	}
	return slices.Concat(dump, logs)
}

func existing(dir string, names []string) (files Files) {
	for _, name := range names {
		path := filepath.Join(dir, name)
		if filepath.Dir(path) == dir && exists(path) && !slices.Contains(files, path) {
			files = append(files, path)
		}
	}
	return files
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// MoveAside returns a shell command that moves the files into a new directory, and the path that the first one has then.
func (f Files) MoveAside() (command, first string) {
	base := filepath.Join(filepath.Dir(f[0]), dirnames.RedisAside)
	aside := base
	for n := 2; exists(aside); n++ {
		aside = fmt.Sprint(base, "-", n)
	}
	words := []string{"mkdir", input.ShellWord(aside), "&&", "mv"}
	for _, path := range f {
		words = append(words, input.ShellWord(path))
	}
	words = append(words, input.ShellWord(aside))
	return strings.Join(words, " "), filepath.Join(aside, filepath.Base(f[0]))
}
