package kube

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// An API server refuses requests under load, and is away while it restarts. A restore that ended there would leave the
// group stopped. So the operator's commands repeat each request, and each request is safe to repeat: a job has its name
// before it is created, and a deletion names the uid of its object.

const (
	// workstationPatience also covers a login that waits for a browser.
	workstationPatience = 10 * time.Minute
	longestRetryPause   = 8 * time.Second
	leastOutage         = 3 * time.Second
	loginRetries        = 2
)

// silentError is a request without an answer. The API server may have executed it.
type silentError struct{ error }

func (e silentError) Unwrap() error { return e.error }

// isPassing reports whether a request may succeed later, and the pause for which the server has asked.
func isPassing(err error) (passing bool, asked time.Duration) {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.code == http.StatusTooManyRequests || status.code >= http.StatusInternalServerError, status.retryAfter
	}
	_, silent := errors.AsType[silentError](err)
	return silent, 0
}

// fromServer reports whether an error is that of a request, and so says nothing about a job.
func fromServer(err error) bool {
	_, refused := errors.AsType[*statusError](err)
	_, silent := errors.AsType[silentError](err)
	return refused || silent
}

// retry calls a request until it has a lasting result, or the patience ends.
func (a *API) retry(ctx context.Context, request func() error) error {
	began, next := time.Now(), pollInterval
	for refusedLogins := 0; ; {
		err := request()
		if a.patience > 0 && time.Since(began) >= leastOutage {
			a.outages.Add(1)
		}
		passing, asked := isPassing(err)
		if hasCode(err, http.StatusUnauthorized) { // kubectl renews an expired token only after that answer
			refusedLogins++
			passing = refusedLogins <= loginRetries
		}
		if passing && errors.Is(ctx.Err(), context.Canceled) { // Ctrl-C has ended the request, or kubectl proxy
			return silentError{context.Cause(ctx)}
		}
		if !passing || time.Since(began) >= a.patience || ctx.Err() != nil {
			return err
		}
		if next == longestRetryPause/2 {
			a.warn("waiting for the API server, for up to %v: %v\n", a.patience, err)
		}
		if err := pause(ctx, max(next, min(asked, a.patience))); err != nil {
			return err
		}
		next = min(2*next, longestRetryPause)
	}
}
