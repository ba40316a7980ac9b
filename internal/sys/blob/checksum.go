package blob

import (
	"crypto/md5"
	"encoding/base64"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// checksum lets the store verify an upload, or one part of it. Content-MD5 is the one kind that all other S3 servers verify,
// but the directory buckets of AWS refuse it. So they get a CRC32C. Exactly one field is set, in base64.
type checksum struct{ md5, crc32c string }

func (b bucket) checksumOf(content []byte) checksum {
	if isDirectoryBucket(b.name) {
		return checksum{crc32c: minio.ChecksumCRC32C.EncodeToString(content)}
	}
	sum := md5.Sum(content)
	return checksum{md5: base64.StdEncoding.EncodeToString(sum[:])}
}

// uploadOptions begins an upload in parts. Their checksum has to be announced, unless it is Content-MD5.
func (b bucket) uploadOptions() (o minio.PutObjectOptions) {
	if isDirectoryBucket(b.name) {
		o.UserMetadata = map[string]string{"X-Amz-Checksum-Algorithm": minio.ChecksumCRC32C.String()}
	}
	return o
}

func (c checksum) objectOptions() minio.PutObjectOptions {
	o := minio.PutObjectOptions{DisableContentSha256: true}
	if c.crc32c != "" {
		o.UserMetadata = map[string]string{minio.ChecksumCRC32C.Key(): c.crc32c}
	}
	return o
}

func (c checksum) partOptions() minio.PutObjectPartOptions {
	o := minio.PutObjectPartOptions{Md5Base64: c.md5, DisableContentSha256: true}
	if c.crc32c != "" {
		o.CustomHeader = http.Header{minio.ChecksumCRC32C.KeyCapitalized(): {c.crc32c}}
	}
	return o
}
