//go:build packages

// Pause holds the namespaces of a pod. Kubernetes' own program for that comes only from an image registry.
package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
}
