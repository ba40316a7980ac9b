package release

// ValuesOnDisk adds the setting values-on-disk. While it is on, the data limit of the members counts only a part of each value
// that may spill, commands pay for opening such values, and a member's own snapshot may have stubs.
const ValuesOnDisk = Fourth

// ListLimits adds the setting max-list-bytes.
const ListLimits = Eighth

// SealedLists adds the setting list-spill-bytes. Above it, a push packs the middle of a list into blocks, which images keep.
const SealedLists = Eighth
