package quarantine

import "fmt"

// NoValuesSuffix ends the name of the empty file which says that a snapshot has given up its value files. Those are
// deleted and not put aside, because the member needs their space.
const NoValuesSuffix = ".novalues"

// NoValuesName returns the name of that file, in the folder of the snapshots.
func NoValuesName(slot uint64) string { return fmt.Sprintf("%020d%s", slot, NoValuesSuffix) }
