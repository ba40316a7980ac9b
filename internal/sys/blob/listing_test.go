package blob_test

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
	"diskv/internal/sys/blob/blobtest"
)

// oddStore is a bucket whose listings have any order, and show only the first objects. Like the strictest stores, it refuses a prefix that
// is no folder, and start-after beside a token. It also skips the extensions of start-after.
type oddStore struct {
	mu       sync.Mutex
	keys     []string // by age
	contents map[string][]byte
	shown    int
	order    func([]string)
	page     int // without max-keys; 0: a few
	refusal  int // the status for each start-after; 0: none
	sent     int // names in all listings
	requests int // for listings
}

func refuse(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

func (s *oddStore) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	content, _ := io.ReadAll(r.Body)
	switch key := strings.TrimPrefix(r.URL.Path, "/bucket/"); {
	case r.Method == http.MethodPut && s.contents != nil:
		s.keys = append(slices.DeleteFunc(s.keys, func(k string) bool { return k == key }), key)
		s.contents[key] = content
	case r.Method == http.MethodPut:
		s.keys = append(s.keys, key)
	case r.Method == http.MethodDelete:
		s.keys = slices.DeleteFunc(s.keys, func(k string) bool { return k == key })
		w.WriteHeader(http.StatusNoContent)
	case key == "":
		s.list(w, r)
	case slices.Contains(s.keys, key):
		w.Header().Set("Last-Modified", "Fri, 02 Jan 2026 03:04:05 GMT")
		_, _ = w.Write(s.content(key))
	default:
		refuse(w, http.StatusNotFound, "NoSuchKey", "")
	}
}

func (s *oddStore) content(key string) []byte {
	if s.contents == nil {
		return []byte("x")
	}
	return s.contents[key]
}

func (s *oddStore) list(w http.ResponseWriter, r *http.Request) {
	s.requests++
	prefix, start, token := r.FormValue("prefix"), r.FormValue("start-after"), r.FormValue("continuation-token")
	switch {
	case !strings.HasSuffix(prefix, "/"):
		refuse(w, http.StatusBadRequest, "InvalidRequest", "the prefix must end in a delimiter")
		return
	case start != "" && s.refusal != 0:
		refuse(w, s.refusal, "Refused", "no start-after")
		return
	case start != "" && token != "":
		refuse(w, http.StatusBadRequest, "InvalidArgument", "a token needs no position")
		return
	}
	var keys []string
	for _, k := range s.keys[:min(s.shown, len(s.keys))] {
		rest, inside := strings.CutPrefix(k, prefix)
		if folder, _, deep := strings.Cut(rest, "/"); deep && r.FormValue("delimiter") == "/" {
			k = prefix + folder + "/"
		}
		if inside && (start == "" || k > start && !strings.HasPrefix(k, start)) && (!strings.HasSuffix(k, "/") || !slices.Contains(keys, k)) {
			keys = append(keys, k)
		}
	}
	s.order(keys)
	first, _ := strconv.Atoi(token)
	size, _ := strconv.Atoi(r.FormValue("max-keys"))
	end := min(first+cmp.Or(size, s.page, 16), len(keys))
	page := fmt.Sprintf("<IsTruncated>%v</IsTruncated><NextContinuationToken>%d</NextContinuationToken>", end < len(keys), end)
	s.sent += end - first
	for _, k := range keys[first:end] {
		if strings.HasSuffix(k, "/") {
			page += "<CommonPrefixes><Prefix>" + k + "</Prefix></CommonPrefixes>"
		} else {
			page += fmt.Sprintf("<Contents><Key>%s</Key><Size>%d</Size></Contents>", k, len(s.content(k)))
		}
	}
	_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", page)
}

func backward(keys []string) {
	slices.Sort(keys)
	slices.Reverse(keys)
}

func TestStrictStoresKeepTheContract(t *testing.T) {
	for name, odd := range map[string]*oddStore{
		"sorted":                 {order: slices.Sort[[]string]},
		"directory bucket":       {order: backward, refusal: http.StatusNotImplemented},
		"directory bucket's 400": {order: backward, refusal: http.StatusBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			odd.shown = math.MaxInt
			odd.contents = map[string][]byte{}
			blobtest.Check(t, mockBucket(t, odd.serve))
			for _, c := range []struct{ prefix, want string }{{"a", "a"}, {"b", ""}} {
				folders, err := mockBucket(t, odd.serve).Folders(t.Context(), c.prefix)
				require.NoError(t, err)
				require.Equal(t, c.want, strings.Join(folders, " "))
			}
			objects, err := mockBucket(t, odd.serve).Select(t.Context(), blob.Range{Dir: "a", After: "b"})
			require.NoError(t, err)
			require.Equal(t, []blob.Object{{Name: "a/bc", Size: 4}}, objects)
		})
	}
}

func TestALongRangeGoesOnWithoutAToken(t *testing.T) {
	odd := &oddStore{shown: 3000, page: 1000, order: slices.Sort[[]string]}
	for i := range odd.shown {
		odd.keys = append(odd.keys, fmt.Sprintf("a/dir/%04d-segment", i))
	}
	s := mockBucket(t, odd.serve)
	objects, err := s.Select(t.Context(), blob.Range{Dir: "dir", After: "0500"})
	require.NoError(t, err)
	require.Len(t, objects, 2500)
	require.Equal(t, 3, odd.requests)
	require.True(t, s.Seeks())
}

func TestOnlyTheRefusalOfAStartEndsTheSeeking(t *testing.T) {
	s := mockBucket(t, (&oddStore{refusal: http.StatusForbidden}).serve)
	_, err := s.Select(t.Context(), blob.Range{Dir: "dir", After: "5"})
	require.ErrorIs(t, err, fs.ErrPermission)
	require.True(t, s.Seeks())
}

func TestFirstOfAStoreWithAnotherOrder(t *testing.T) {
	for name, order := range map[string]func([]string){
		"by age": func([]string) {},
		"by hash": func(keys []string) {
			slices.SortFunc(keys, func(a, b string) int { return strings.Compare(b[len(b)-1:]+b, a[len(a)-1:]+a) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			odd := &oddStore{shown: 40, order: order}
			for i := range 40 { // as heads: the newest has the first name
				odd.keys = append(odd.keys, fmt.Sprintf("a/dir/%d", 99-i))
			}
			names, err := mockBucket(t, odd.serve).First(t.Context(), "dir", 3)
			require.NoError(t, err)
			require.Equal(t, []string{"dir/60", "dir/61", "dir/62"}, names)

			odd.keys[0] = "a/other/1"
			objects, err := mockBucket(t, odd.serve).Select(t.Context(), blob.Range{Dir: "dir", After: "70", Before: "80", Limit: 2})
			require.NoError(t, err)
			require.Equal(t, []blob.Object{{Name: "dir/71", Size: 1}, {Name: "dir/72", Size: 1}}, objects)
			folders, err := mockBucket(t, odd.serve).Folders(t.Context(), "")
			require.NoError(t, err)
			require.Equal(t, []string{"dir", "other"}, folders)
		})
	}
}

func TestLateListingsHaveTheOwnObjects(t *testing.T) {
	odd := &oddStore{keys: []string{"a/dir/5"}, shown: 1, order: slices.Sort[[]string]}
	s := mockBucket(t, odd.serve)
	for _, name := range []string{"dir/7", "dir/3", "dir/2/deep", "dir/4", "other"} {
		require.NoError(t, s.Put(t.Context(), name, strings.NewReader("x")))
	}
	names, err := s.First(t.Context(), "dir", 3)
	require.NoError(t, err)
	require.Equal(t, []string{"dir/3", "dir/4", "dir/5"}, names)
	selected, err := s.Select(t.Context(), blob.Range{Dir: "dir", After: "3", Limit: 2})
	require.NoError(t, err)
	require.Equal(t, []blob.Object{{Name: "dir/4", Size: 1}, {Name: "dir/5", Size: 1}}, selected)

	odd.mu.Lock()
	odd.keys, odd.shown = slices.DeleteFunc(odd.keys, func(k string) bool { return k == "a/dir/4" }), 2
	odd.mu.Unlock()
	objects, err := s.Sub("dir").List(t.Context(), "")
	require.NoError(t, err)
	require.Equal(t, []blob.Object{{Name: "2/deep", Size: 1}, {Name: "3", Size: 1}, {Name: "5", Size: 1}, {Name: "7", Size: 1}}, objects,
		"each object once, and none that somebody else has deleted")
}

func TestABucketListsOnlyWhatIsSelected(t *testing.T) {
	odd := &oddStore{shown: 3000, order: slices.Sort[[]string]}
	for i := range odd.shown {
		odd.keys = append(odd.keys, fmt.Sprintf("a/dir%d/%04d", i/1000, i))
	}
	s := mockBucket(t, odd.serve)
	objects, err := s.Select(t.Context(), blob.Range{Dir: "dir1", After: "1500", Before: "1503"})
	require.NoError(t, err)
	require.Equal(t, []blob.Object{{Name: "dir1/1501", Size: 1}, {Name: "dir1/1502", Size: 1}}, objects)
	folders, err := s.Folders(t.Context(), "dir")
	require.NoError(t, err)
	require.Equal(t, []string{"dir0", "dir1", "dir2"}, folders)
	require.Less(t, odd.sent, 60)
}
