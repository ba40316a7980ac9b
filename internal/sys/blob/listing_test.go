package blob_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
)

// oddStore is a bucket whose listings have any order, and show only the first objects.
type oddStore struct {
	mu    sync.Mutex
	keys  []string // by age
	shown int
	order func([]string)
	sent  int // names in all listings
}

func (s *oddStore) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _ = io.Copy(io.Discard, r.Body)
	switch key := strings.TrimPrefix(r.URL.Path, "/bucket/"); {
	case r.Method == http.MethodPut:
		s.keys = append(s.keys, key)
	case key == "":
		keys := slices.DeleteFunc(slices.Clone(s.keys[:min(s.shown, len(s.keys))]), func(k string) bool {
			return !strings.HasPrefix(k, r.FormValue("prefix")) || k <= r.FormValue("start-after")
		})
		s.order(keys)
		first, _ := strconv.Atoi(r.FormValue("continuation-token"))
		size, _ := strconv.Atoi(r.FormValue("max-keys"))
		if size == 0 {
			size = 16
		}
		end := min(first+size, len(keys))
		page := fmt.Sprintf("<IsTruncated>%v</IsTruncated><NextContinuationToken>%d</NextContinuationToken>", end < len(keys), end)
		s.sent += end - first
		for _, k := range keys[first:end] {
			page += "<Contents><Key>" + k + "</Key><Size>1</Size></Contents>"
		}
		_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", page)
	case slices.Contains(s.keys, key):
		w.Header().Set("Last-Modified", "Fri, 02 Jan 2026 03:04:05 GMT")
		_, _ = io.WriteString(w, "x")
	default:
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, "<Error><Code>NoSuchKey</Code></Error>")
	}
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
