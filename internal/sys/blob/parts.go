package blob

import (
	"bytes"
	"fmt"
	"io"
)

// An upload holds one part in memory, so parts are small. But a service takes only 10,000 of them, and R2 demands one size
// for all but the last. So the expected size of the content decides on it.
const (
	maxParts     = 10_000
	minPartBytes = 15 << 20
	maxPartBytes = 512 << 20 // makes objects of 4.88 TiB; R2 takes 4.99 TiB, and most others 5 TiB
)

type estimated struct {
	io.Reader
	bytes int64
}

// Estimated gives the content for [Store.Put] an approximate size. Without one, a bucket takes at most 146 GiB.
func Estimated(content io.Reader, bytes int64) io.Reader { return estimated{content, bytes} }

// partBytes returns the size of the parts for content that may exceed an estimate by half.
func partBytes(estimate int64) (int64, error) {
	const mib = 1 << 20
	if estimate > maxParts*maxPartBytes {
		return 0, fmt.Errorf("about %d GiB are more than the %d GiB of one object in a bucket: use a directory, or divide the data among more groups",
			estimate>>30, int64(maxParts*maxPartBytes)>>30)
	}
	size := ((estimate+estimate/2)/maxParts/mib + 1) * mib
	return min(max(size, minPartBytes), maxPartBytes), nil
}

// parts splits the content of an upload. The buffer holds the current part.
type parts struct {
	bytes.Buffer
	content io.Reader
	size    int64 // of each part but the last
	number  int
	total   int64 // bytes of all parts so far
	last    bool
}

// next reads a part. The buffer is empty after the end of the content.
func (p *parts) next() error {
	p.Reset()
	if p.last {
		return nil
	}
	if p.size > minPartBytes {
		p.Grow(int(p.size) + bytes.MinRead) // doubling would take far more
	}
	p.number++
	n, err := p.ReadFrom(io.LimitReader(p.content, p.size))
	if n > 0 && p.number > maxParts {
		return fmt.Errorf("the content is far larger than expected, and exceeds %d parts of %d MiB: try again, or use a directory", maxParts, p.size>>20)
	}
	p.last, p.total = n < p.size, p.total+n
	return err
}
