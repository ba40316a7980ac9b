// Package releases tests today's code against the data that each release wrote.
//
// Each release has a directory in testdata, which never changes. The program in record
// writes it, once, in a checkout of the release.
//
//   - log has batches with every logged command, and the last accepted and first refused sizes at
//     the limits. A replay must give the same replies, messages, feed and work for each command,
//     the same digest and memory account for each slot, and the same images.
//   - sites has the directories, archives and backups of some installations, from 0.4 on also with value
//     files and with encryption. The tools must rebuild the same states. The servers must show the same
//     content, commands, settings, routes and metrics, and accept writes at the floor and at the present level.
//   - interrupted has directories whose members were killed with unchosen entries, with a lagging member, or while a shard
//     moved. Each majority must find the content that the release itself has found in them.
//   - programs has the subcommands, flags and variables, which must still exist.
//
// The tests of sites, interrupted and programs start processes, so they have the build tag e2e.
// No test here needs the git history. Package upgrade runs the programs of the releases themselves.
package releases
