// Package scenarios has a test for each scripted failure of real diskvd processes.
// The files lab_*_test.go have the scenarios of MIT 6.824's Lab 5, which make test-lab runs alone.
// All tests have the build tag e2e.
//
// The tests use only the outside of the system: clients send commands, and processes,
// files and messages vanish.
//
// Most changes of members run only with -scenarios.all, which make scenarios sets.
package scenarios
