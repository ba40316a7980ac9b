package family

import (
	"slices"

	"diskv/kv/internal/command"
)

// All lists the commands of all families. A family's file begins with its lines:
//
//	name, arity, flags, first key, last key, step, use of keys, reply bound, group, since, complexity, summary, subcommands, function
var All = slices.Concat(
	keyCommands,
	stringCommands,
	bitmapCommands,
	hashCommands,
	listCommands,
	hyperLogLogCommands,
	dumpCommands,
	setCommands,
	streamCommands,
	sortedSetCommands,
	geoCommands,
	sortCommands,
)

// listed has the commands of All and their subcommands.
var listed = func() map[*command.Spec]bool {
	set := make(map[*command.Spec]bool)
	for _, s := range All {
		set[s] = true
		for _, sub := range s.Subcommands {
			set[sub] = true
		}
	}
	return set
}()

// Has reports whether a command or subcommand belongs to a family.
func Has(s *command.Spec) bool { return listed[s] }

// Short names of the flags, which keep each entry of a table on one line.
const (
	Admin              = command.Admin
	Blocking           = command.Blocking
	DenyOOM            = command.DenyOOM
	Fast               = command.Fast
	Loading            = command.Loading
	MovableKeys        = command.MovableKeys
	NoScript           = command.NoScript
	ReadOnly           = command.ReadOnly
	Stale              = command.Stale
	Write              = command.Write
	counted            = command.Counted
	dangerous          = command.Dangerous
	destinationFirst   = command.DestinationFirst
	feeds              = command.Feeds
	flatPairs          = command.FlatPairs
	inKeyspace         = command.InKeyspace
	keepsCursors       = command.KeepsCursors
	lastNullArray      = command.LastNullArray
	noTouch            = command.NoTouch
	nullArrayWithCount = command.NullArrayWithCount
	nullArrays         = command.NullArrays
	queryOnly          = command.QueryOnly
	ranges             = command.Ranges
	readsStreams       = command.ReadsStreams
	sortOptions        = command.SortOptions
	storeOptions       = command.StoreOptions
)

// Short names of the bounds of replies.
const (
	manyValues    = command.ManyValues
	manyWithCount = command.ManyWithCount
	oneValue      = command.OneValue
	short         = command.Short
	valueIfGet    = command.ValueIfGet
	valuePerKey   = command.ValuePerKey
)
