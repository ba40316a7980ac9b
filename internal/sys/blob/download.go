package blob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// maxResumptions limits the requests in a row that bring no byte. The client repeats each one for some seconds.
	maxResumptions = 6
	// resumePause is the time before the second of them. It doubles.
	resumePause = 250 * time.Millisecond
)

var errReplaced = errors.New("the object was replaced during its download: try again")

// download reads an object, and asks for the rest whenever the connection breaks. A snapshot may take hours, so one
// that began again each time might never end.
type download struct {
	ctx    context.Context
	bucket bucket
	name   string
	object minio.ObjectInfo // of the first reply

	body      io.ReadCloser // nil after a break
	offset    int64
	fruitless int   // breaks since the last byte
	err       error // ends the download
}

func (d *download) Read(b []byte) (n int, _ error) {
	for n == 0 && len(b) > 0 && d.err == nil {
		var err error
		if d.body == nil {
			err = d.resume()
		} else {
			n, err = d.body.Read(b)
		}
		if n > 0 {
			d.offset += int64(n)
			d.fruitless = 0
		}
		if err != nil {
			d.err = d.judge(err)
			d.disconnect()
		}
	}
	if n > 0 {
		return n, nil
	}
	return 0, d.err
}

// judge returns the error that ends the download, or nil for another attempt.
func (d *download) judge(err error) error {
	d.fruitless++
	status := minio.ToErrorResponse(err).StatusCode
	switch {
	case d.offset == d.object.Size, d.object.Size < 0 && d.body != nil && errors.Is(err, io.EOF):
		return io.EOF
	case d.ctx.Err() != nil:
		return d.ctx.Err()
	case errors.Is(err, errReplaced):
		return d.bucket.explain("read", d.name, errReplaced)
	case status != 0 && status < http.StatusInternalServerError && status != http.StatusTooManyRequests:
		return d.bucket.explain("read", d.name, err)
	case d.fruitless > maxResumptions: // the cause is not wrapped, because an early EOF would look like a damaged object
		return d.bucket.explain("read", d.name, fmt.Errorf("the download broke %d times at byte %d (%s): check the network, and try again", d.fruitless, d.offset, oneLine(err.Error())))
	}
	return nil
}

// resume asks for the bytes from the offset on.
func (d *download) resume() error {
	if d.fruitless > 1 {
		select {
		case <-time.After(resumePause << (d.fruitless - 2)):
		case <-d.ctx.Done():
			return d.ctx.Err()
		}
	}
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	body, object, header, err := d.bucket.client.GetObject(d.ctx, d.bucket.name, d.bucket.prefix+d.name, options)
	if err != nil {
		return err
	}
	switch span := header.Get("Content-Range"); {
	case object.ETag != d.object.ETag:
		err = errReplaced
	case span == "": // a proxy has ignored the range
		_, err = io.CopyN(io.Discard, body, d.offset)
	case !strings.HasPrefix(span, fmt.Sprintf("bytes %d-", d.offset)):
		err = fmt.Errorf("the store has sent the range %.64q", span)
	}
	if err != nil {
		_ = body.Close()
		return err
	}
	d.body = body
	return nil
}

func (d *download) disconnect() {
	if d.body != nil {
		_ = d.body.Close()
		d.body = nil
	}
}

func (d *download) Close() error {
	d.disconnect()
	d.err = errors.New("the download is closed")
	return nil
}
