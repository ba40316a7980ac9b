package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// cluster is an API server in memory. Its objects have keys such as pods/diskv-0.
type cluster struct {
	t *testing.T
	*Release

	mu      sync.Mutex
	objects map[string]object
	logs    map[string]string // by pod
	serial  int
	created []string // the keys, in their order
	changes []string // the requests that have had an effect, such as "DELETE pods/diskv-0"
	printed strings.Builder

	// control does the work of the controllers before each request.
	control func()
	// fail returns a status for a request, or 0. With lost, the request has its effect all the same.
	fail func(request string) (status int, lost bool)
	// refusal is the reason for which the admission refuses each pod, if any.
	refusal string
	// gatewayPage is the body if that status is 404 or 200.
	gatewayPage string
	// delay may return the time for which the next request stalls.
	delay func() time.Duration
	// stream may replace the body of a log.
	stream func(r *http.Request, log io.ReadCloser) io.ReadCloser
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, objects: map[string]object{}, logs: map[string]string{}, control: func() {}, fail: func(string) (int, bool) { return 0, false }}
	c.Release = &Release{API: &API{Client: &http.Client{Transport: c}, URL: "http://api", Namespace: "shop"}, Name: "diskv"}
	c.Printf = func(format string, args ...any) {
		c.mu.Lock()
		defer c.mu.Unlock()
		fmt.Fprintf(&c.printed, format, args...)
	}
	return c
}

// put creates an object, or changes it. The JSON may have ' for ".
func (c *cluster) put(key, format string, args ...any) {
	var change object
	require.NoError(c.t, json.Unmarshal([]byte(strings.ReplaceAll(fmt.Sprintf(format, args...), "'", `"`)), &change))
	c.store(key, change)
}

func (c *cluster) store(key string, change object) {
	c.serial++
	if c.objects[key] == nil {
		c.objects[key] = object{"metadata": object{"name": path.Base(key), "uid": fmt.Sprint(c.serial), "creationTimestamp": time.Now().Format(time.RFC3339)}}
	}
	merge(c.objects[key], change)
	merge(c.objects[key], object{"metadata": object{"resourceVersion": fmt.Sprint(c.serial)}})
}

func merge(into, change object) {
	for name, value := range change {
		inner, isObject := value.(object)
		if old, ok := into[name].(object); ok && isObject {
			merge(old, inner)
		} else {
			into[name] = value
		}
	}
}

// field returns the text of a field such as spec.replicas, or <nil>.
func field(o object, name string) string { return fmt.Sprint(lookUp(o, strings.Split(name, ".")...)) }

func lookUp(o object, names ...string) (v any) {
	for _, name := range names {
		v = o[name]
		o, _ = v.(object)
	}
	return v
}

func (c *cluster) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	if c.delay != nil {
		time.Sleep(c.delay())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.control()
	_, key, _ := strings.Cut(strings.TrimSuffix(r.URL.Path, "/scale"), "/namespaces/shop/")
	failure, lost := c.fail(r.Method + " " + key)
	status, answer := failure, any(nil)
	if failure == 0 || lost {
		status, answer = c.serve(r, key)
	}
	if status == http.StatusOK && r.Method != http.MethodGet {
		c.changes = append(c.changes, r.Method+" "+key)
	}
	status = max(status, failure)
	if status >= http.StatusMultipleChoices {
		answer = object{"message": key + ": " + http.StatusText(status), "reason": strings.ReplaceAll(http.StatusText(status), " ", "")}
	}
	if c.refusal != "" && r.Method == http.MethodPost && key == "pods" {
		status, answer = http.StatusForbidden, object{"message": c.refusal, "reason": "Forbidden"}
	}
	if failure == http.StatusNotFound || failure == http.StatusOK {
		answer = c.gatewayPage
	}
	w := httptest.NewRecorder()
	w.WriteHeader(status)
	if log, ok := answer.(string); ok {
		_, _ = w.WriteString(log)
	} else {
		_ = json.NewEncoder(w).Encode(answer)
	}
	response := w.Result()
	if c.stream != nil && strings.HasSuffix(key, "/log") {
		response.Body = c.stream(r, response.Body)
	}
	return response, nil
}

func (c *cluster) serve(r *http.Request, key string) (status int, answer any) {
	var body object
	_ = json.NewDecoder(r.Body).Decode(&body)
	old := c.objects[key]
	differs := func(given any, name string) bool { return given != nil && given != lookUp(old, "metadata", name) }
	switch label, value, selects := strings.Cut(r.URL.Query().Get("labelSelector"), "="); {
	case selects:
		items := []object{}
		for _, found := range c.keys(key + "/") {
			if lookUp(c.objects[found], "metadata", "labels", label) != value {
				continue
			}
			items = append(items, c.objects[found])
		}
		return http.StatusOK, object{"items": items}
	case strings.HasSuffix(key, "/log"):
		return http.StatusOK, c.logs[path.Base(path.Dir(key))]
	case r.URL.Query().Has("dryRun") || body["dryRun"] != nil:
		return http.StatusAccepted, body
	case r.Method == http.MethodPost:
		key += "/" + field(body, "metadata.name")
		if c.objects[key] != nil {
			return http.StatusConflict, nil
		}
		c.created = append(c.created, key)
	case r.Header.Get("Content-Type") == applyPatch:
		if old != nil && field(old, "data.state") != field(body, "data.state") {
			return http.StatusConflict, nil
		}
	case old == nil:
		return http.StatusNotFound, nil
	case r.Method == http.MethodGet:
		return http.StatusOK, old
	case differs(lookUp(body, "preconditions", "uid"), "uid"), differs(lookUp(body, "metadata", "resourceVersion"), "resourceVersion"):
		return http.StatusConflict, nil
	case r.Method == http.MethodDelete && lookUp(old, "metadata", "finalizers") != nil && field(body, "gracePeriodSeconds") != "0":
		c.put(key, "{'metadata': {'deletionTimestamp': '2000-01-01T00:00:00Z'}}")
		return http.StatusOK, old
	case r.Method == http.MethodDelete:
		delete(c.objects, key)
		return http.StatusOK, old
	}
	c.store(key, body)
	return http.StatusOK, c.objects[key]
}

const (
	theSet    = "statefulsets/diskv"
	plainPod  = "{'containers': [{'command': ['diskvd'], 'env': [{'name': 'DISKV_ADVERTISE', 'value': '$(POD).svc.local:7379'}]}]}"
	securePod = "{'containers': [{'env': [{'name': 'DISKV_ADVERTISE', 'value': '$(POD).svc.local:7379'}, {'name': 'DISKV_TLS_CERT_FILE', 'value': 'f'}]}]}"
)

// install adds a StatefulSet with ready pods and bound claims.
func (c *cluster) install() *cluster {
	const members = 3
	c.put(theSet, `{'metadata': {'annotations': {'diskv/members': '%d', 'diskv/spread-by': 'host'}}, 'spec': {'replicas': %[1]d, 'template': {'spec': %s},
		'volumeClaimTemplates': [{'spec': {'resources': {'requests': {'storage': '1Gi'}}}}]}}`, members, plainPod)
	for i := range members {
		c.startPod(i)
		c.put("persistentvolumeclaims/"+c.claimName(i), "{'spec': {'volumeName': 'v%d'}}", i)
	}
	return c
}

func (c *cluster) startPod(i int) {
	c.put("pods/"+c.podName(i), "{'spec': %s}", plainPod)
	c.put("pods/"+c.podName(i), "{'spec': {'nodeName': 'node%d'}}", i)
	c.setReady(i, "True")
}

func (c *cluster) setReady(i int, status string) {
	c.put("pods/"+c.podName(i), "{'status': {'conditions': [{'type': 'Ready', 'status': '%s'}]}}", status)
}

func (c *cluster) replace(names []string, force bool) error {
	return (&Tools{Release: c.Release, Wait: time.Minute}).Replace(c.t.Context(), names, Replacement{Force: force})
}

// aWhile returns a context that ends a wait which must not end by itself.
func aWhile(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}
