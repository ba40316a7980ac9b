package blob

import (
	"cmp"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"
)

// refusal is an error reply of S3 with the next step.
type refusal struct {
	reply  minio.ErrorResponse
	advice string // may be empty
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("S3 answered %s: %s", cmp.Or(r.reply.Code, fmt.Sprint(r.reply.StatusCode)), r.reply.Error())
	text = oneLine(text) // a proxy may answer with a page
	if r.advice == "" {
		return text
	}
	return strings.TrimSuffix(text, ".") + ": " + r.advice
}

func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) }), " ")
}

// Is matches the errors of a file system.
func (r *refusal) Is(target error) bool {
	return target == fs.ErrNotExist && r.reply.Code == minio.NoSuchKey ||
		target == fs.ErrPermission && r.reply.StatusCode == http.StatusForbidden
}

// explain adds the object and the remedy to err, unless err is nil.
func (b bucket) explain(op, name string, err error) error {
	if err == nil {
		return nil
	}
	if reply := minio.ToErrorResponse(err); reply.StatusCode != 0 {
		err = &refusal{reply, b.advice(reply)}
	}
	return &fs.PathError{Op: op, Path: b.String() + "/" + name, Err: err}
}

// advice returns the next step after a reply. It does not guess for an unknown code.
func (b bucket) advice(reply minio.ErrorResponse) string {
	denied := reply.StatusCode == http.StatusForbidden || reply.StatusCode == http.StatusUnauthorized
	if why := b.keys.lack.Load(); why != nil && denied {
		return "the request had no credentials (" + *why + "): set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or fix one of these sources"
	}
	switch reply.Code {
	case minio.NoSuchBucket:
		return b.client.EndpointURL().Host + " has no such bucket: create it, or check AWS_ENDPOINT_URL"
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "Unauthorized":
		return "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	case "ExpiredToken", "InvalidToken", "TokenRefreshRequired":
		return "renew the credentials, with AWS_SESSION_TOKEN"
	case "RequestTimeTooSkewed":
		return "set the clock of this machine, for instance with NTP"
	case "InvalidObjectState":
		return "restore the object from its storage class, and keep backups out of cold ones"
	case "PermanentRedirect", "TemporaryRedirect", "AuthorizationHeaderMalformed", "InvalidRegion", "IllegalLocationConstraintException":
		return "set AWS_REGION to " + cmp.Or(strings.Map(regionRune, reply.Region), "the region of the bucket") + ", and check AWS_ENDPOINT_URL"
	}
	switch {
	case strings.HasPrefix(reply.Code, "KMS.") || strings.Contains(reply.Message, "kms:"):
		return "check the KMS key of the bucket, and allow kms:GenerateDataKey and kms:Decrypt on it"
	case reply.Code == minio.AccessDenied && isDirectoryBucket(b.name):
		return "check that the credentials are set, and that their policy allows s3express:CreateSession"
	case reply.Code == minio.AccessDenied:
		return "check that the credentials are set, and that their policy allows s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject"
	case reply.StatusCode == http.StatusTooManyRequests || reply.StatusCode >= http.StatusInternalServerError:
		return "the store is busy or down: try again later"
	}
	return ""
}

// regionRune drops the characters that no name of a region has.
func regionRune(c rune) rune {
	if c == '-' || unicode.IsLetter(c) || unicode.IsDigit(c) {
		return c
	}
	return -1
}
