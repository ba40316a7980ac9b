package datatype

import "diskv/internal/release"

// Module is a module of Redis whose commands diskv has built in. Libraries look for it by name, and some
// compare its version.
type Module struct {
	Name    string
	Version int    // major*10000 + minor*100 + patch
	Group   string // of its commands
	Type    uint8  // of its values; 0: none
	Level   release.Level
}

// Modules is in the order of the bits of the setting replica-modules, which belongs to the log format.
var Modules = []Module{
	{Name: "ReJSON", Version: 80000, Group: "json", Type: JSON, Level: release.Documents},
	{Name: "bf", Version: 80000, Group: "bf", Type: Bloom, Level: release.Documents},
	{Name: "search", Version: 80000, Group: "search", Level: release.Indexes},
}
