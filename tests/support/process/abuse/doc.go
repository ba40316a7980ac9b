// Package abuse attacks a group of real processes without credentials. Its tests check memory
// and service, and its benchmarks measure delays and elections.
package abuse
