// Package upgrade runs two builds in one group: an earlier release, built from its commit,
// and the present one.
//
// From the previous release it upgrades, rolls back and upgrades a group under load, also with values on disk. Plain
// clients of the other members must see no error. After the level has risen, the old release must refuse each
// directory, and leave it unchanged.
//
// Beside an older release, a member, the proxy and the tools must refuse to work, name the next step, and harm nothing.
// Such a group upgrades with one stop of all members.
//
// The tests have the build tag e2e, and need the git history.
package upgrade
