// Package upgrade runs two builds in one group: an earlier release, built from its commit,
// and the present one.
//
// From each release it upgrades, rolls back and upgrades a group under load. Plain clients of the
// other members must see no error. After the level has risen, the old release must refuse each
// directory, and leave it unchanged. From release 0.4 on it repeats that with values on disk.
//
// The tests have the build tag e2e, and need the git history.
package upgrade
