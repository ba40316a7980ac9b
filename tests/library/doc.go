// Package library tests the examples of the embeddable packages from another module, where nothing internal can be imported.
// Its tests run the go command, so they have the build tag e2e.
package library
