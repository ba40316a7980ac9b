package blob

import (
	"cmp"
	"context"
	"iter"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
)

// A listing asks for as little as it can, so that it works with the strictest stores:
//
//  1. Its prefix is a folder. The directory buckets of AWS refuse any other.
//  2. It does without start-after once a store has refused that, as those buckets do.
//  3. It avoids start-after beside a continuation token, which S3Proxy has refused.
//  4. Its start-after is not the beginning of a wanted name. R2 has sorted a name behind its extensions.

const (
	// maxPage is the most objects of one request.
	maxPage = 1000
	// orderProof is the number of objects that a listing reads beyond its need, to notice a store with another order.
	orderProof = 8
)

// listing describes a walk over the objects in a folder.
type listing struct {
	folder    string // empty, or ends with a slash
	from      string // names within the folder that are less may be left out
	prefix    string // of the wanted names within the folder, for errors
	page      int    // objects of one request; 0: the most
	recursive bool
}

// walk visits the objects of a listing until visit returns false. A store that lists in another order than that of the names
// shows them all, from the beginning. restart precedes that, if some have been visited already.
func (b bucket) walk(ctx context.Context, l listing, visit func(Object) bool, restart func()) error {
	seeks := b.Seeks()
	options := minio.ListObjectsOptions{Prefix: b.prefix + l.folder, Recursive: l.recursive}
	if seeks {
		options.MaxKeys = l.page
		if start := justBefore(l.from); start != "" {
			options.StartAfter = options.Prefix + start
		}
	}
	last, beyond := "", 0
	for o := range b.pages(ctx, options) {
		cannotSeek := options.StartAfter != "" && refusesStart(o.Err)
		outOfOrder := seeks && o.Err == nil && o.Key < last && !isFolder(o.Key) && !isFolder(last) // a page has its folders last
		if cannotSeek || outOfOrder {
			b.listings.unsorted.Store(true)
			restart()
			return b.walk(ctx, l, visit, restart)
		}
		if o.Err != nil {
			return b.explain("list", l.folder+l.prefix, o.Err)
		}
		last = o.Key
		name, ours := strings.CutPrefix(o.Key, b.prefix)
		if beyond > 0 {
			beyond++
		} else if ours {
			more := visit(Object{name, o.Size})
			if !more && seeks {
				beyond = 1
			}
		}
		if beyond > orderProof {
			break
		}
	}
	return b.explain("list", l.folder+l.prefix, ctx.Err()) // a canceled iterator may just end
}

func isFolder(key string) bool { return strings.HasSuffix(key, "/") }

// pages yields the objects of a request. minio repeats start-after beside each token, so a full page is followed by a new request.
func (b bucket) pages(ctx context.Context, options minio.ListObjectsOptions) iter.Seq[minio.ObjectInfo] {
	if options.StartAfter == "" {
		return b.client.ListObjectsIter(ctx, b.name, options)
	}
	return func(yield func(minio.ObjectInfo) bool) {
		for full := true; full; {
			start, count := options.StartAfter, 0
			full = false
			for o := range b.client.ListObjectsIter(ctx, b.name, options) {
				if !yield(o) {
					return
				}
				options.StartAfter = max(options.StartAfter, o.Key)
				count++
				full = count >= cmp.Or(options.MaxKeys, maxPage) && options.StartAfter > start
				if full {
					break
				}
			}
		}
	}
}

// refusesStart reports whether a store has refused a request for its start-after. A busy store or a lack of rights must not turn all later
// listings into whole ones.
func refusesStart(err error) bool {
	reply := minio.ToErrorResponse(err)
	namesIt := reply.Code == "InvalidArgument" || strings.Contains(strings.ToLower(reply.Message), "start")
	return reply.StatusCode == http.StatusNotImplemented || reply.StatusCode == http.StatusBadRequest && namesIt
}

// justBefore returns a name that is a little less than the given one, and no beginning of it. It is empty if there is none.
func justBefore(name string) string {
	for i := len(name) - 1; i >= 0; i-- {
		if '0' < name[i] && name[i] <= '~' {
			return name[:i] + string(rune(name[i]-1)) + "~"
		}
	}
	return ""
}
