package release

// PagedSmallForms lets HSCAN, SSCAN and ZSCAN page each collection that Redis would not keep in a listpack.
const PagedSmallForms = Fifth

// MeasuredNodes makes approximate trimming find the nodes of a stream by the sizes of all their entries, as Redis does.
const MeasuredNodes = Fifth

// FixedQuoting quotes the text of users in errors without the Unicode tables of Go, which change with its releases.
const FixedQuoting = Fifth

// DeepPaths lets the JSON edits of a source create the missing objects of their paths, as json-auto-create-deep-paths does.
const DeepPaths = Fifth

// Redis812Payloads lets RESTORE skip the protection of BLESS, and name the new types of Redis 8.12 in its error.
const Redis812Payloads = Fifth
