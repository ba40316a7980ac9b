// Package dirnames judges the entries of a data directory by their names. A start and diskvd --check share these rules.
package dirnames

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Subdirectory holds the data if the dir of a config file has other files, as that of Redis does.
const Subdirectory = "diskv-data"

// RedisAside begins the name of the directory into which an operator is told to move the data of Redis.
const RedisAside = "from-redis"

// foreignNames are the visible entries that file systems, filers and desktops put into any
// directory, in lower case.
var foreignNames = []string{
	"lost+found", "aquota.user", "aquota.group", "quota.user", "quota.group",
	"~snapshot", "~snapshtable", "#snapshot", "#recycle", "@eadir", "@tmp", "@recycle", "@recently-snapshot",
	"$recycle.bin", "recycler", "system volume information", "thumbs.db", "desktop.ini",
	"network trash folder", "temporary items", "icon\r",
}

// Foreign reports whether an entry belongs to its volume, to a home directory or to Redis. It does not count as
// content, and diskv leaves it alone. No file of diskv is hidden.
func Foreign(name string) bool {
	return strings.HasPrefix(name, ".") || slices.Contains(foreignNames, strings.ToLower(name)) || OfRedis(name) || strings.HasPrefix(name, RedisAside)
}

// Preliminary reports whether diskv may create an entry before IDENTITY.
func Preliminary(name string) bool {
	return name == "LOCK" || name == "RESERVE" || strings.HasPrefix(name, "IDENTITY.") || strings.HasPrefix(name, "SHARDMASTERS") || ofLogFile(name)
}

// ofLogFile reports whether an entry looks like the file of --log-file, or like a rotated one.
func ofLogFile(name string) bool {
	return strings.HasSuffix(name, ".log") || strings.Contains(name, ".log.") || strings.Contains(name, ".log-")
}

// Remains reports whether an entry shows that the directory has had an IDENTITY.
func Remains(name string) bool {
	return name == "wal" || name == "snapshot" || name == "quarantine" || strings.HasPrefix(name, "PEERS")
}

// CheckUnused returns an error if a directory without IDENTITY has an entry that is neither diskv's nor foreign.
func CheckUnused(dir string, names []string) error {
	i := slices.IndexFunc(names, func(name string) bool { return !Foreign(name) && !Preliminary(name) && !Remains(name) })
	if i < 0 {
		return nil
	}
	if slices.Contains(names, Subdirectory) { // an empty directory would hide that data
		return fmt.Errorf("data directory %s has no IDENTITY but holds %s, where the line dir of a config file puts the data: give --dir %s",
			dir, Subdirectory, filepath.Join(dir, Subdirectory))
	}
	return fmt.Errorf("data directory %s has no IDENTITY but holds %s: it is not diskv's, or it has lost files;"+
		" give an empty directory, or put the lost files back", dir, names[i])
}

// OfRedis reports whether an entry looks like a dump or an append-only file.
func OfRedis(name string) bool {
	return name == "appendonlydir" || filepath.Ext(name) == ".rdb" || filepath.Ext(name) == ".aof"
}
