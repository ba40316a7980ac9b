package blob

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"diskv/internal/anysort"
)

const (
	s3Scheme = "s3://"

	abortTimeout = 5 * time.Second
)

type bucket struct {
	client *minio.Core
	keys   *keySearch
	name   string
	prefix string // empty, or ends with a slash

	listings *listings
}

// openBucket takes BUCKET/PREFIX.
func openBucket(location string) (Store, error) {
	name, prefix, _ := strings.Cut(location, "/")
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("%s%s: %w: use s3://BUCKET/PREFIX", s3Scheme, location, err)
	}
	keys := new(keySearch)
	client, err := newClient(keys)
	if err != nil {
		return nil, fmt.Errorf("%s%s: %w", s3Scheme, location, err)
	}
	return bucket{client: client, keys: keys, name: name, listings: newListings()}.Sub(prefix), nil
}

func (b bucket) String() string { return strings.TrimSuffix(s3Scheme+b.name+"/"+b.prefix, "/") }

func (b bucket) Sub(dir string) Store {
	dir = strings.Trim(dir, "/")
	if dir != "" {
		b.prefix += dir + "/"
	}
	return b
}

func (b bucket) Put(ctx context.Context, name string, content io.Reader) error {
	if err := checkName(name); err != nil {
		return err
	}
	expected, _ := content.(estimated)
	size, err := partBytes(expected.bytes)
	if err != nil {
		return b.explain("write", name, err)
	}
	p := &parts{content: cancelable{ctx, content}, size: size}
	if err := p.next(); err != nil {
		return err
	}
	if p.last {
		_, err = b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(p.Bytes()), int64(p.Len()), p.checksum(), "",
			minio.PutObjectOptions{DisableContentSha256: true})
	} else {
		err = b.putParts(ctx, b.prefix+name, p)
	}
	if err == nil {
		b.listings.add(b.prefix+name, p.total)
	}
	return b.explain("write", name, err)
}

// putParts replaces the streaming upload of minio, which takes io.ErrUnexpectedEOF for the
// end of the content.
func (b bucket) putParts(ctx context.Context, key string, p *parts) (err error) {
	id, err := b.client.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			_ = b.client.AbortMultipartUpload(ctx, b.name, key, id)
		}
	}()
	var sent []minio.CompletePart
	for p.Len() > 0 {
		part, err := b.client.PutObjectPart(ctx, b.name, key, id, p.number, bytes.NewReader(p.Bytes()), int64(p.Len()),
			minio.PutObjectPartOptions{Md5Base64: p.checksum(), DisableContentSha256: true})
		if err != nil {
			return err
		}
		sent = append(sent, minio.CompletePart{PartNumber: p.number, ETag: part.ETag})
		if err := p.next(); err != nil {
			return err
		}
	}
	_, err = b.client.CompleteMultipartUpload(ctx, b.name, key, id, sent, minio.PutObjectOptions{})
	return err
}

func (b bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	body, object, _, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.explain("read", name, err)
	}
	return &download{ctx: ctx, bucket: b, name: name, object: object, body: body}, nil
}

func (b bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	objects, err := b.list(ctx, prefix, minio.ListObjectsOptions{Recursive: true})
	if err != nil {
		return nil, err
	}
	return b.complete(ctx, prefix, objects, 0)
}

func (b bucket) First(ctx context.Context, dir string, n int) (names []string, err error) {
	var objects []Object
	if !b.listings.unsorted.Load() {
		objects, err = b.list(ctx, dir+"/", minio.ListObjectsOptions{MaxKeys: max(n, 2)}) // one object shows no order
	}
	if err == nil && b.listings.unsorted.Load() {
		objects, err = b.list(ctx, dir+"/", minio.ListObjectsOptions{})
	}
	if err == nil {
		objects, err = b.complete(ctx, dir+"/", objects, n)
	}
	for _, o := range objects {
		names = append(names, o.Name)
	}
	return names, err
}

// list ends after options.MaxKeys objects, unless that is 0.
func (b bucket) list(ctx context.Context, prefix string, options minio.ListObjectsOptions) (objects []Object, err error) {
	options.Prefix = b.prefix + prefix
	for o := range b.client.ListObjectsIter(ctx, b.name, options) {
		err = o.Err
		if err != nil {
			break
		}
		name, ok := strings.CutPrefix(o.Key, b.prefix)
		if !ok || checkName(name) != nil {
			continue
		}
		objects = append(objects, Object{name, o.Size})
		if len(objects) == options.MaxKeys {
			break
		}
	}
	err = cmp.Or(err, ctx.Err())
	if err != nil { // a canceled iterator may just end
		return nil, b.explain("list", prefix, err)
	}
	if !slices.IsSortedFunc(objects, byName) {
		b.listings.unsorted.Store(true)
		anysort.Func(objects, byName)
	}
	return objects, nil
}

func (b bucket) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	b.listings.forget(b.prefix + name)
	return ignoreMissing(b.explain("delete", name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})))
}

func (bucket) Bills() bool { return true }
