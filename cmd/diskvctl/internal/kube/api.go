// Package kube operates a group that the Helm chart runs on Kubernetes.
//
// One part runs in the chart's jobs, with the few rights of their service accounts: [Forming], [Change] and
// [Release.SwitchTLS]. The other part runs on the operator's workstation, with the operator's rights: [Tools].
// So nothing in the cluster may start a pod or delete a volume. docs/dev/kubernetes.md has the arguments.
//
// The package sends a few plain requests to the API server, because client-go would double the time of the build.
package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"diskv/internal/sys/input"
)

const (
	requestTimeout = 30 * time.Second
	pollInterval   = 500 * time.Millisecond
)

// The content types of patches.
const (
	mergePatch = "application/merge-patch+json"
	applyPatch = "application/apply-patch+yaml"
)

// API is an API server, as seen from one namespace.
type API struct {
	Client    *http.Client
	URL       string
	Namespace string
	context   string // of kubectl; empty: the current one
	tokenFile string // empty behind kubectl proxy

	patience time.Duration // for a request that fails for a passing reason; the jobs of the chart have none, and loop themselves
	warn     func(format string, args ...any)
	landmark atomic.Value // the path of an object that is known to exist
	outages  atomic.Int64 // grows whenever a request has failed or stalled for leastOutage
}

// kubectlFlags returns the flags with which a printed command of kubectl reaches the same namespace.
func (a *API) kubectlFlags() string {
	if a.context == "" {
		return "-n " + a.Namespace
	}
	return "--context " + input.ShellWord(a.context) + " -n " + a.Namespace
}

// statusError is a refusal of the API server.
type statusError struct {
	code       int
	message    string
	retryAfter time.Duration
	reason     string // such as NotFound; a proxy gives none
}

func (e *statusError) Error() string { return e.message }

func hasCode(err error, code int) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && status.code == code
}

func notFound(err error) bool { return hasCode(err, http.StatusNotFound) }

// kind is a collection of objects.
type kind struct{ group, plural string }

var (
	pods         = kind{"/api/v1", "pods"}
	claims       = kind{"/api/v1", "persistentvolumeclaims"}
	configMaps   = kind{"/api/v1", "configmaps"}
	secrets      = kind{"/api/v1", "secrets"}
	quotas       = kind{"/api/v1", "resourcequotas"}
	statefulSets = kind{"/apis/apps/v1", "statefulsets"}
	replicaSets  = kind{"/apis/apps/v1", "replicasets"}
	jobs         = kind{"/apis/batch/v1", "jobs"}
	roles        = kind{"/apis/rbac.authorization.k8s.io/v1", "roles"}
)

// path returns the path of the collection, followed by a name or a query.
func (a *API) path(k kind, rest string) string {
	return k.group + "/namespaces/" + a.Namespace + "/" + k.plural + rest
}

// mayBeGateway reports whether an error is a 404 that a proxy without a route may have given.
func mayBeGateway(err error) bool {
	status, _ := errors.AsType[*statusError](err)
	return notFound(err) && status.reason == ""
}

// open sends a request, and returns the body of a successful answer. A 404 without a reason counts only from a server
// that finds the landmark.
func (a *API) open(ctx context.Context, method, path, contentType string, body any) (io.ReadCloser, error) {
	answer, refusal := a.send(ctx, method, path, contentType, body)
	landmark, known := a.landmark.Load().(string)
	if !known || !mayBeGateway(refusal) {
		return answer, refusal
	}
	found, err := a.send(ctx, http.MethodGet, landmark, "", nil)
	if err != nil {
		return nil, fromGateway(refusal.Error())
	}
	_ = found.Close()
	return a.send(ctx, method, path, contentType, body) // the route may have just returned
}

func fromGateway(message string) error {
	return &statusError{code: http.StatusBadGateway, message: message + ", from a proxy in front of the API server"}
}

func (a *API) send(ctx context.Context, method, path, contentType string, body any) (io.ReadCloser, error) {
	var content bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, a.URL+path, &content)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", contentType)
	if err := a.authorize(request); err != nil {
		return nil, err
	}
	response, err := a.Client.Do(request)
	if err != nil {
		return nil, silentError{fmt.Errorf("the API server of Kubernetes does not answer: %w", err)}
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return response.Body, nil
	}
	defer response.Body.Close()
	status := struct{ Message, Reason string }{Message: method + " " + path + ": " + response.Status}
	err = json.NewDecoder(response.Body).Decode(&status)
	if err != nil && response.StatusCode == http.StatusNotFound { // only the API server's own answer says that an object is absent
		return nil, fromGateway(status.Message)
	}
	seconds, _ := strconv.Atoi(response.Header.Get("Retry-After"))
	return nil, &statusError{response.StatusCode, status.Message, time.Duration(seconds) * time.Second, status.Reason}
}

// do sends a request, and decodes the answer into out, unless that is nil.
func (a *API) do(ctx context.Context, method, path, contentType string, body, out any) error {
	return a.retry(ctx, func() error { return a.doOnce(ctx, method, path, contentType, body, out) })
}

func (a *API) doOnce(ctx context.Context, method, path, contentType string, body, out any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answer, err := a.open(ctx, method, path, contentType, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	text, err := io.ReadAll(answer)
	if err != nil {
		return silentError{fmt.Errorf("the answer of the API server of Kubernetes has broken off: %w", err)}
	}
	if (len(text) > 0 || out != nil) && !json.Valid(text) {
		return silentError{errors.New("the answer is not from the API server of Kubernetes, because it is no JSON")}
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(text, out)
}

func (a *API) get(ctx context.Context, k kind, name string, out any) error {
	return a.do(ctx, http.MethodGet, a.path(k, "/"+name), "", nil, out)
}

// getSurely is get for an object whose absence turns a guard off. It asks again, because only some instances of a proxy may lack the route.
func (a *API) getSurely(ctx context.Context, k kind, name string, out any) error {
	const attempts, interval = 3, time.Second
	for attempt := 1; ; attempt++ {
		err := a.get(ctx, k, name, out)
		if !mayBeGateway(err) || attempt == attempts {
			return err
		}
		if err := pause(ctx, interval); err != nil {
			return err
		}
	}
}

// create creates an object with a new name. A conflict means that the answer to an earlier attempt was lost, or that
// another request has changed the namespace's quota at the same time.
func (a *API) create(ctx context.Context, k kind, name, query string, body, out any) error {
	return a.retry(ctx, func() error {
		refusal := a.doOnce(ctx, http.MethodPost, a.path(k, query), "application/json", body, out)
		if !hasCode(refusal, http.StatusConflict) {
			return refusal
		}
		err := a.get(ctx, k, name, out)
		if notFound(err) {
			return &statusError{code: http.StatusTooManyRequests, message: refusal.Error()}
		}
		return err
	})
}

func (a *API) listPods(ctx context.Context, selector string) ([]pod, error) {
	var list struct{ Items []pod }
	err := a.do(ctx, http.MethodGet, a.path(pods, "?labelSelector="+selector), "", nil, &list)
	return list.Items, err
}

// fieldManager is the owner of the fields that this package changes.
const fieldManager = "diskvctl"

func (a *API) patch(ctx context.Context, k kind, name string, change object) error {
	return a.do(ctx, http.MethodPatch, a.path(k, "/"+name+"?fieldManager="+fieldManager), mergePatch, change, nil)
}

// remove deletes an object, but no successor with the same name. One that is gone is no error.
func (a *API) remove(ctx context.Context, k kind, m metadata, options object) error {
	body := object{"preconditions": object{"uid": m.UID}, "propagationPolicy": "Background"}
	for name, value := range options {
		body[name] = value
	}
	err := a.do(ctx, http.MethodDelete, a.path(k, "/"+m.Name), "application/json", body, nil)
	if notFound(err) || hasCode(err, http.StatusConflict) {
		return nil
	}
	return err
}

// pause waits, unless ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
