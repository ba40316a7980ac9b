package blob

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"diskv/internal/sys/input"
	"diskv/internal/sys/sockets"
)

// stallTimeout ends a connection that carries no bytes. A large transfer has no other deadline.
const stallTimeout = time.Minute

// isDirectoryBucket reports whether a name is that of a directory bucket of AWS (S3 Express One Zone).
func isDirectoryBucket(name string) bool { return strings.HasSuffix(name, "--x-s3") }

// newClient returns a client for a bucket at the endpoint that the environment names.
func newClient(bucket string, keys *keySearch) (*minio.Core, error) {
	transport, err := newTransport()
	if err != nil {
		return nil, err
	}
	return clientOver(transport, bucket, keys)
}

func clientOver(transport http.RoundTripper, bucket string, keys *keySearch) (*minio.Core, error) {
	endpoint, err := url.Parse(cmp.Or(variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("invalid endpoint: set AWS_ENDPOINT_URL to https://HOST[:PORT] or http://HOST[:PORT]")
	}
	host := endpoint.Host
	region := cmp.Or(variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), s3utils.GetRegionFromURL(*endpoint))
	if isDirectoryBucket(bucket) && s3utils.IsAmazonEndpoint(*endpoint) && !s3utils.IsAmazonFIPSEndpoint(*endpoint) {
		if region == "" {
			return nil, errors.New("a directory bucket does not tell its region: set AWS_REGION")
		}
		host = "s3express-control." + region + ".amazonaws.com" // only with this one does minio use the host of the bucket's zone
	}
	client, err := minio.NewCore(host, &minio.Options{
		Secure:    endpoint.Scheme == "https",
		Region:    region,
		Transport: transport,
		Creds:     credentials.New(keys),
	})
	if err != nil {
		return nil, err
	}
	// By default minio replaces each host of AWS by its dual-stack name, which the IPv4 endpoint of a VPC does not serve.
	client.SetS3EnableDualstack(strings.EqualFold(variable("AWS_USE_DUALSTACK_ENDPOINT"), "true") || strings.Contains(endpoint.Host, "dualstack"))
	return client, nil
}

// variable returns an environment variable without the quotes and line ends of an env file.
func variable(name string) string { return input.Clean(os.Getenv(name)) }

func newTransport() (*http.Transport, error) {
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	if path := variable("AWS_CA_BUNDLE"); path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		pem, err = input.PEM(pem)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s: %w", path, err)
		}
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s holds no certificate: name a PEM file", path)
		}
	}
	dialer := &net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second} // as minio's own
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := sockets.DialWith(ctx, dialer, network, addr)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn}, nil
	}
	transport.IdleConnTimeout = stallTimeout / 2
	return transport, nil
}

// watchedConn applies stallTimeout. Traffic in either direction extends both deadlines,
// because the HTTP client waits for the reply during an upload.
type watchedConn struct{ net.Conn }

func (c watchedConn) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Read(b)
}

func (c watchedConn) Write(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Write(b)
}
