// Package damage generates the cases of damaged files, in place of choosing them. Each case runs a group of three with values
// on disk, in virtual time, on disks of the documented size. These have no space for a second copy of the data.
//
// A case combines:
//
//	a file        a value file, the snapshot, a segment of the log, MANIFEST, IDENTITY or PEERS
//	a damage      a flipped bit, a missing half, a missing file or a bad sector
//	two members   the leader and a follower in either order, or both followers
//	a moment      while the members serve, or while all are stopped
//	a snapshot    before a restart, one member may have taken a newer one than the others
//	an index      a vector index over all keys, or none
//
// The first member gets that damage. The second one gets it in a value file, and gets each other damage too if the first file is a
// value file. Running members repair their files from memory, so they also both get it in the same file. Further cases damage another
// value at each of the three members, or the newer version of one value at one member and the older version of another at the two others.
// So all data has an intact copy, and a majority keeps IDENTITY, log and snapshot, or its memory.
//
// A member that loses IDENTITY or its log may also have the only snapshot after an edit whose old value the others lack. The group
// must then go on from that snapshot. If the snapshot itself is damaged, the others must refuse each request in time.
//
// Clients edit the values before and after the damage. Without an operator, the group must take these writes, all members must
// serve every acknowledged one, and a scrub must find their files sound. They must do so again after a restart. A member whose only
// damage is in value files or PEERS must keep its epoch, and so its log and its vote, even if it needs a copy.
//
// A further test drains a sealed list with BRPOP, after each damage has hit its blocks at two members.
//
// The default tier runs a sample, which SEED chooses. It is larger with TEST_SIZE=full, and with the build tag e2e. With that tag and a
// number in TURN, only one case runs. To run all cases, or some:
//
//	go test ./tests/damage -damage.all
//	go test ./tests/damage -damage.all -run 'TestDamage/values/missing.*restart'
package damage
