package blob

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const zonalBucket = "backups--usw2-az1--x-s3"

// recorder takes the place of the network, so no name is resolved and no host is dialed.
type recorder struct {
	denies   bool
	requests []recorded
}

type recorded struct {
	*http.Request
	body []byte
}

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	var body []byte
	if request.Body != nil {
		body, _ = io.ReadAll(request.Body)
	}
	r.requests = append(r.requests, recorded{request, body})
	w := httptest.NewRecorder()
	switch query := request.URL.Query(); {
	case r.denies:
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	case query.Has("session"):
		_, _ = fmt.Fprint(w, `<CreateSessionResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Credentials><AccessKeyId>dummy</AccessKeyId>`+
			"<SecretAccessKey>dummy</SecretAccessKey><SessionToken>dummy</SessionToken><Expiration>9999-01-01T00:00:00Z</Expiration></Credentials></CreateSessionResult>")
	case request.Method == http.MethodPost:
		_, _ = fmt.Fprint(w, "<Result><Bucket>b</Bucket><UploadId>1</UploadId></Result>")
	}
	return w.Result(), nil
}

// recordedBucket returns a bucket with only dummy credentials and the given variables, whose requests end in the recorder.
func recordedBucket(t *testing.T, r *recorder, name, variables string) (bucket, error) {
	t.Helper()
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for pair := range strings.FieldsSeq("AWS_ACCESS_KEY_ID=dummy AWS_SECRET_ACCESS_KEY=dummy AWS_EC2_METADATA_DISABLED=true " + variables) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	keys := new(keySearch)
	client, err := clientOver(r, name, keys)
	return bucket{client: client, keys: keys, name: name, listings: newListings()}, err
}

func TestHostOfABucket(t *testing.T) {
	const region, endpoint, dualStack = "AWS_REGION=us-west-2 ", "AWS_ENDPOINT_URL=https://", "AWS_USE_DUALSTACK_ENDPOINT=true"
	const zonal = zonalBucket + ".s3express-usw2-az1.us-west-2.amazonaws.com"
	for _, c := range []struct{ bucket, variables, host string }{
		{"plain", region, "plain.s3.us-west-2.amazonaws.com"},
		{"plain", endpoint + "s3.us-west-2.amazonaws.com", "plain.s3.us-west-2.amazonaws.com"},
		{"plain", region + dualStack, "plain.s3.dualstack.us-west-2.amazonaws.com"},
		{"plain", endpoint + "s3.dualstack.us-west-2.amazonaws.com", "plain.s3.dualstack.us-west-2.amazonaws.com"},
		{zonalBucket, region, zonal},
		{zonalBucket, endpoint + "s3express-usw2-az1.us-west-2.amazonaws.com", zonal},
		{zonalBucket, region + dualStack, zonalBucket + ".s3express-usw2-az1.dualstack.us-west-2.amazonaws.com"},
		{zonalBucket, region + endpoint + "store.test", "store.test"},
	} {
		r := new(recorder)
		b, err := recordedBucket(t, r, c.bucket, c.variables)
		require.NoError(t, err)
		require.NoError(t, b.Put(t.Context(), "a", strings.NewReader("a")), c)
		for _, request := range r.requests {
			require.Equal(t, c.host, request.URL.Host, c)
			require.Equal(t, strings.Contains(c.host, "s3express"), strings.Contains(request.Header.Get("Authorization"), "/s3express/"), c)
		}
	}
}

func TestErrorsOfADirectoryBucketNameTheNextStep(t *testing.T) {
	r := &recorder{denies: true}
	_, err := recordedBucket(t, r, zonalBucket, "")
	require.ErrorContains(t, err, "set AWS_REGION")
	b, err := recordedBucket(t, r, zonalBucket, "AWS_REGION=us-west-2")
	require.NoError(t, err)
	err = b.Put(t.Context(), "a", strings.NewReader("a"))
	require.ErrorIs(t, err, fs.ErrPermission)
	require.ErrorContains(t, err, "allows s3express:CreateSession")
}

func TestEachUploadHasAChecksumThatItsBucketTakes(t *testing.T) {
	for _, name := range []string{"plain", zonalBucket} {
		r := new(recorder)
		b, err := recordedBucket(t, r, name, "AWS_REGION=us-west-2")
		require.NoError(t, err)
		require.NoError(t, b.Put(t.Context(), "whole", strings.NewReader("whole")))
		require.NoError(t, b.putParts(t.Context(), "parts", firstPart(t, "two parts", 5)))
		zonal, uploads := name == zonalBucket, 0
		for _, request := range r.requests {
			switch {
			case request.Method == http.MethodPut:
				uploads++
				sum := md5.Sum(request.body)
				want := [2]string{base64.StdEncoding.EncodeToString(sum[:]), ""}
				if zonal {
					crc := crc32.Checksum(request.body, crc32.MakeTable(crc32.Castagnoli))
					want = [2]string{"", base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc))}
				}
				require.Equal(t, want, [2]string{request.Header.Get("Content-MD5"), request.Header.Get("X-Amz-Checksum-Crc32c")})
			case request.URL.Query().Has("uploads"):
				require.Equal(t, zonal, request.Header.Get("X-Amz-Checksum-Algorithm") == "CRC32C")
			case request.Method == http.MethodPost:
				require.Equal(t, zonal, bytes.Count(request.body, []byte("<ChecksumCRC32C>")) == 2)
			}
		}
		require.Equal(t, 3, uploads)
	}
}

func firstPart(t *testing.T, content string, size int64) *parts {
	t.Helper()
	p := &parts{content: strings.NewReader(content), size: size}
	require.NoError(t, p.next())
	return p
}
