package release

// Redis88Payloads lets RESTORE take a checksum of 0, both sizes behind an element of a listpack, documents in CBOR, and
// hashes with a template. FUNCTION RESTORE takes that checksum too.
const Redis88Payloads = Fourth

// ShortBackSizes adds the dialects redis-8.8 and valkey-9.1. A stream with an element whose size these servers encode
// differently enters the feed as commands, and DUMP gives it a version that the wrong server refuses.
const ShortBackSizes = Fourth

// Redis62Payloads gives DUMP the version of Redis 6.2 under that dialect, and not only for streams.
const Redis62Payloads = Fourth

// ModuleStreams lets a group follow what the modules of its source replicate: an addition to a full filter, and JSON edits
// with the meaning of Valkey. The feed for a dialect of Valkey has the effects of JSON edits.
const ModuleStreams = Fourth

// GrownValues takes a JSON text of a source beyond --max-value-bytes, because a document may have grown there. A command
// of a full copy may use all free memory of the data as its working memory.
const GrownValues = Fourth

// GuardedWayBack lets a move refuse the writes that its old primary could not load. Members also tell each other
// through the feed that a Redis follows them.
const GuardedWayBack = Fourth
