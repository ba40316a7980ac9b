//go:build !linux || portable

package redis

import "errors"

// canPoll is false without epoll. Each client then stays with its own goroutine.
const canPoll = false

// readiness is a set that takes no socket; see readiness_linux.go for its methods.
type readiness struct{}

func openReadiness() (*readiness, error)             { return &readiness{}, nil }
func (*readiness) add(int) error                     { return errors.ErrUnsupported }
func (*readiness) remove(int)                        {}
func (*readiness) wait([]arrival) ([]arrival, error) { return nil, errors.ErrUnsupported }
func (*readiness) close()                            {}
