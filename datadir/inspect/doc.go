// Package inspect examines a data directory offline. It describes the directory and every
// record of its log and snapshots, and checks them for damage. It can also rebuild the
// state of the group at an earlier moment.
//
//	d, err := inspect.Open(dir)
//	info, err := d.Info(progress)                   // summary
//	err = inspect.Dump(path, filter, print)         // record by record
//	check, err := inspect.Verify(dir, progress)     // check.Verdict, check.Fault
//	state, err := d.Replay(moment, progress)        // the state at a moment
//
// Guarantees:
//
//   - The package never changes a data directory. It writes only the files that a
//     caller asks for.
//   - diskvd may use the directory at the same time, because the package takes no
//     lock. If a file changes meanwhile, the package reads it again, and reports only
//     a fault that it finds twice.
//   - The verdict on a damaged directory is the same as that of a starting diskvd,
//     because both use the same code (wal.Scan, snapshot.Reader, the decoders of
//     replica and kv). The package also checks the invariants of the protocol.
//   - Memory does not grow with the log, because the package reads it segment by
//     segment. Only Verify and Replay load a snapshot and need memory for its data.
//     With values on disk that is little more than the keys.
//   - No content of the files causes a panic.
//
// Repairs and the formatting for a terminal belong to other packages.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package inspect
