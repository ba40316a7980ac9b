// Package releases tests today's code against the data that each release wrote.
//
// Each release has a directory in testdata, which never changes. The program in record
// writes it, once, in a checkout of the release.
package releases
