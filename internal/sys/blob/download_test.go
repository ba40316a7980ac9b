package blob_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
	"diskv/tests/support/bubble"
)

func TestDownloadGoesOnAfterEachBreak(t *testing.T) {
	const piece = 1000
	var whole []byte
	for i := range 3000 {
		whole = strconv.AppendInt(whole, int64(i), 10)
	}
	for fault, want := range map[string]string{"": "", "ignores ranges": "", "replaced": "was replaced", "deleted": "NoSuchKey", "stuck": "broke 7 times at byte 1000"} {
		if fault == "stuck" && bubble.Real {
			continue // its pauses take a quarter of a minute
		}
		bubble.Test(t, func(t *testing.T) {
			var requests atomic.Int64
			s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
				n, from, tag := int(requests.Add(1)), 0, `"1"`
				_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from)
				to := from + piece
				switch {
				case n == 1:
				case fault == "ignores ranges":
					from = 0
				case fault == "replaced":
					tag = `"2"`
				case fault == "deleted":
					w.WriteHeader(http.StatusNotFound)
					return
				case fault == "stuck":
					to = from
				}
				w.Header().Set("ETag", tag)
				w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
				w.Header().Set("Content-Length", strconv.Itoa(len(whole)-from))
				if from > 0 {
					w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, len(whole)-1, len(whole)))
					w.WriteHeader(http.StatusPartialContent)
				}
				_, _ = w.Write(whole[from:min(to, len(whole))])
			})
			body, err := s.Get(t.Context(), "b")
			require.NoError(t, err)
			defer body.Close()
			got, err := io.ReadAll(body)
			if want != "" {
				require.ErrorContains(t, err, want)
				require.NotErrorIs(t, err, io.ErrUnexpectedEOF, "that would mean a damaged backup")
				return
			}
			require.NoError(t, err, fault)
			require.Equal(t, whole, got, fault)
		})
	}
}

func TestPartsHaveOneSizeThatSuitsTheData(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		sizes := make(chan int64, 10)
		s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
			n, _ := io.Copy(io.Discard, r.Body)
			switch {
			case r.Method == http.MethodPut:
				sizes <- n
			case r.URL.Query().Has("uploads"):
				_, _ = io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
			default:
				_, _ = io.WriteString(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
			}
		})
		require.ErrorContains(t, s.Put(t.Context(), "b", blob.Estimated(strings.NewReader("b"), 5<<40)), "more than the 5000 GiB of one object")
		require.Empty(t, sizes)
		require.NoError(t, s.Put(t.Context(), "b", blob.Estimated(bytes.NewReader(make([]byte, 33<<20)), 100<<30)))
		require.Equal(t, []int64{16 << 20, 16 << 20, 1 << 20}, []int64{<-sizes, <-sizes, <-sizes})
	})
}
