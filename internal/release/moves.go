package release

// Redis88Payloads lets RESTORE take a checksum of 0, both sizes behind an element of a listpack, documents in CBOR, and
// hashes with a template.
const Redis88Payloads = Fourth
