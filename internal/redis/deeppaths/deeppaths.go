// Package deeppaths tells a group whether the JSON edits of its source create missing objects.
//
// With json-auto-create-deep-paths, Redis 8.12 creates the objects that the path of an edit lacks. It replicates the edit as
// it was given, and a replica without the setting changes nothing, without any error. So a group logs the edits of such a
// source under marked names. To learn of that setting, the user of the link needs +info +config|get.
package deeppaths

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// Parameter is the name of the setting in Redis.
const Parameter = "json-auto-create-deep-paths"

// Setting is what is known of [Parameter] at a source.
type Setting uint8

// The settings. Where the effect of an edit depends on one that is not known, the edit fails with [ErrDoubt].
const (
	Off Setting = iota
	On
	// Hidden is that of a Redis that has the parameter, and does not tell it. Redis replicates only the edits that have
	// changed something, so an edit with one target has created it.
	Hidden
	// Unknown is that of a server of unknown kind.
	Unknown
)

// ErrDoubt is the error of an edit whose effect at the source is unknown.
const ErrDoubt = "its path lacks an object, which the source creates only with " + Parameter + ", and that setting is unknown"

// marks precede the name of a command. They belong to the log format.
var marks = [...]string{On: "DEEP.", Hidden: "DEEP-HIDDEN.", Unknown: "DEEP-UNKNOWN."}

var creators = []string{"JSON.SET", "JSON.MSET", "JSON.MERGE", "JSON.ARRAPPEND", "JSON.ARRINSERT", "JSON.NUMINCRBY", "JSON.STRAPPEND"}

// InVersion reports whether a version of Redis has the parameter. The release candidates of 8.12 are called 8.11.
func InVersion(version string) bool {
	v := make([]int, 2)
	_, _ = fmt.Sscanf(version, "%d.%d", &v[0], &v[1])
	return slices.Compare(v, []int{8, 11}) >= 0
}

// Concerns reports whether the setting can change the effect of a command.
func Concerns(args [][]byte) bool {
	if len(args) < 4 || len(args[0]) < 5 || args[0][4] != '.' {
		return false
	}
	if !slices.ContainsFunc(creators, func(name string) bool { return strings.EqualFold(name, string(args[0])) }) {
		return false
	}
	return len(args) > 5 || string(args[2]) != "$" && string(args[2]) != "."
}

// Mark returns a command of a source as the log has it.
func (s Setting) Mark(args [][]byte) [][]byte {
	if s == Off || !Concerns(args) {
		return args
	}
	return append([][]byte{append([]byte(marks[s]), args[0]...)}, args[1:]...)
}

// Unmark removes the marks of commands in place, and returns their setting.
func Unmark(commands [][][]byte) Setting {
	found := Off
	for _, args := range commands {
		for s := On; s <= Unknown; s++ {
			if name, marked := bytes.CutPrefix(args[0], []byte(marks[s])); marked {
				args[0] = name
				found = s
			}
		}
	}
	return found
}
