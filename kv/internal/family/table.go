package family

import (
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// All lists the commands of all families. A family's file begins with its lines:
//
//	name, arity, flags, first key, last key, step, use of keys, reply bound, group, since, complexity, summary, subcommands, function, traits
var All = slices.Concat(
	keyCommands,
	stringCommands,
	bitmapCommands,
	hashCommands,
	hashExpiryCommands,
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
	Admin           = command.Admin
	Blocking        = command.Blocking
	DenyOOM         = command.DenyOOM
	Fast            = command.Fast
	Loading         = command.Loading
	MovableKeys     = command.MovableKeys
	ReadOnly        = command.ReadOnly
	Stale           = command.Stale
	Write           = command.Write
	dangerous       = command.InDangerous
	feeds           = command.Feeds
	fieldOperations = command.FieldOperations
	firstNoScript   = command.FirstNoScript
	inKeyspace      = command.InKeyspace
	keepsCursors    = command.KeepsCursors
	noTouch         = command.NoTouch
	pops            = command.Pops
	queryOnly       = command.QueryOnly
	ranges          = command.Ranges
	returnsOld      = command.ReturnsOld
)

// Short names of the traits.
const (
	afterStreams        = command.AfterStreams
	counted             = command.Counted
	destinationFirst    = command.DestinationFirst
	firstWithoutOptions = command.FirstWithoutOptions
	sortOptions         = command.SortOptions
	storeOptions        = command.StoreOptions

	flatPairs          = command.FlatPairs
	lastNullArray      = command.LastNullArray
	nullArrayWithCount = command.NullArrayWithCount
	nullArrays         = command.NullArrays
	streamPairs        = command.StreamPairs

	ofLists      = command.Elements(keyspace.TypeList)
	ofSortedSets = command.Elements(keyspace.TypeZSet)
	ofStreams    = command.Elements(keyspace.TypeStream)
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
