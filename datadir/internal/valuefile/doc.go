// Package valuefile keeps cold values in files beside the snapshots that name them.
//
// A [Disk] serves a running member, and a [Scratch] serves a tool that must not change the directory. Both implement
// [cold.Disk]. A read of one value relies on the checksum in its stub. A file also has checksums of its own, so that a
// scrub or a transfer can verify it in one pass, without the keys.
//
// Nothing closes a file that was once in use, because a view of the state may still read it. The garbage collector closes
// its descriptor. So a removed file stays readable, and [Disk.Restore] can give it its name back.
package valuefile
