package blob

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"diskv/internal/sys/input"
)

// keySearch provides the credentials in the environment, in the files of ~/.aws, or of the role of the pod or machine.
//
// The chain of minio drops the error of each source, and sends the request without credentials. S3 then denies it,
// and the operator searches the policy of the bucket. Here the failure of an agent that the environment names is the
// error of the request. Without such an agent the bucket may be a public one, so the request goes out, and a denial tells
// what each source has said.
type keySearch struct {
	found credentials.Provider   // of the present credentials, or nil; minio's lock guards it
	lack  atomic.Pointer[string] // why the last search has found none, or nil
}

// agentVariables each name an agent that provides credentials, in the order in which minio looks at them.
var agentVariables = []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"}

// keySource is a place that may have credentials.
type keySource struct {
	name     string
	provider credentials.Provider
	required bool
}

func keySources() []keySource {
	all := []keySource{{"the environment", &environment{}, false}, {"the AWS profile", &profile{}, false}}
	for _, name := range agentVariables {
		if os.Getenv(name) != "" {
			return append(all, keySource{name, &credentials.IAM{}, true})
		}
	}
	if strings.EqualFold(variable("AWS_EC2_METADATA_DISABLED"), "true") {
		return all
	}
	endpoint := strings.TrimSuffix(variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	return append(all, keySource{"instance metadata", &credentials.IAM{Endpoint: endpoint}, false})
}

func (k *keySearch) IsExpired() bool { return k.found == nil || k.found.IsExpired() }

func (k *keySearch) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

func (k *keySearch) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	k.found = nil
	var reasons []string
	for _, source := range keySources() {
		v, err := source.provider.RetrieveWithCredContext(c)
		hasID, hasSecret := v.AccessKeyID != "", v.SecretAccessKey != ""
		reason := "no key"
		switch {
		case err != nil:
			reason = oneLine(err.Error()) // never wrapped: a missing token file would pass for a missing object
		case hasID && hasSecret:
			k.found = source.provider
			k.lack.Store(nil)
			return v, nil
		case hasID || hasSecret:
			return credentials.Value{}, fmt.Errorf("%s has only half of a key for S3: give both the access key id and the secret access key", source.name)
		}
		if source.required {
			return credentials.Value{}, fmt.Errorf("cannot get the credentials for S3 through %s: %s: check that variable, and the agent behind it", source.name, reason)
		}
		reasons = append(reasons, source.name+": "+reason)
	}
	k.lack.Store(new(strings.Join(reasons, "; ")))
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

// environment provides the credentials in the environment, read as by variable.
type environment struct{ credentials.EnvAWS }

func (e *environment) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := e.EnvAWS.RetrieveWithCredContext(c)
	v.AccessKeyID, v.SecretAccessKey, v.SessionToken = input.Clean(v.AccessKeyID), input.Clean(v.SecretAccessKey), input.Clean(v.SessionToken)
	return v, err
}

// profile provides the credentials in ~/.aws. It cuts its errors before any quotation, because a malformed line may hold the secret.
type profile struct{ credentials.FileAWSCredentials }

func (p *profile) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := p.FileAWSCredentials.RetrieveWithCredContext(c)
	if err == nil || errors.As(err, new(*fs.PathError)) {
		return v, err
	}
	text, _, _ := strings.Cut(err.Error(), ": ")
	text, _, _ = strings.Cut(text, " from ")
	return v, errors.New(text)
}
