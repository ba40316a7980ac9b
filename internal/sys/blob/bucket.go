package blob

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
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

var errLogin = errors.New("an S3 location takes no login: use s3://BUCKET/PREFIX, and set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")

// awsKeyID is the form of the access key ids that AWS issues.
var awsKeyID = regexp.MustCompile(`^A[KS]IA[A-Z0-9]{16}$`)

// hasLogin reports whether a location is certainly KEY:SECRET@BUCKET. A secret may contain a slash, and the whole then looks like
// TENANT:BUCKET/PREFIX of Ceph. So a valid name passes, unless its tenant is an access key.
func hasLogin(name, prefix string) bool {
	tenant, bucket, hasColon := strings.Cut(name, ":")
	if hasColon && strings.Contains(prefix, "@") {
		return awsKeyID.MatchString(tenant) || s3utils.CheckValidBucketName(bucket) != nil
	}
	return strings.Contains(name, "@")
}

// openBucket takes BUCKET/PREFIX.
func openBucket(location string) (Store, error) {
	name, prefix, _ := strings.Cut(location, "/")
	if hasLogin(name, prefix) {
		return nil, errLogin
	}
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("%s%s: %w: use s3://BUCKET/PREFIX", s3Scheme, location, err)
	}
	keys := new(keySearch)
	client, err := newClient(name, keys)
	if err != nil {
		return nil, fmt.Errorf("%s%s: %w", s3Scheme, location, err)
	}
	listings := newListings()
	listings.unsorted.Store(isDirectoryBucket(name))
	return bucket{client: client, keys: keys, name: name, listings: listings}.Sub(prefix), nil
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
		sum := b.checksumOf(p.Bytes())
		_, err = b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(p.Bytes()), int64(p.Len()), sum.md5, "", sum.objectOptions())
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
	id, err := b.client.NewMultipartUpload(ctx, b.name, key, b.uploadOptions())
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
		sum := b.checksumOf(p.Bytes())
		part, err := b.client.PutObjectPart(ctx, b.name, key, id, p.number, bytes.NewReader(p.Bytes()), int64(p.Len()), sum.partOptions())
		if err != nil {
			return err
		}
		sent = append(sent, minio.CompletePart{PartNumber: p.number, ETag: part.ETag, ChecksumCRC32C: sum.crc32c})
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
	folder, rest := path.Split(prefix)
	var objects []Object
	err := b.walk(ctx, listing{folder: folder, from: rest, prefix: rest, recursive: true}, func(o Object) bool {
		if strings.HasPrefix(o.Name, prefix) && checkName(o.Name) == nil {
			objects = append(objects, o)
		}
		return !isBeyond(o.Name, prefix)
	}, func() { objects = nil })
	if err != nil {
		return nil, err
	}
	slices.SortFunc(objects, byName)
	return b.complete(ctx, prefix, objects)
}

func (b bucket) First(ctx context.Context, dir string, n int) (names []string, _ error) {
	objects, err := b.Select(ctx, Range{Dir: dir, Limit: n})
	for _, o := range objects {
		names = append(names, o.Name)
	}
	return names, err
}

func (b bucket) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	b.listings.forget(b.prefix + name)
	return ignoreMissing(b.explain("delete", name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})))
}

func (bucket) Bills() bool { return true }
