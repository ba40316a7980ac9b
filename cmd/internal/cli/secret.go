package cli

import (
	"io"
	"os"

	"diskv/internal/bytesize"
	"diskv/internal/sys/input"
)

// maxSecretBytes stops the reading of a wrong file, such as /dev/urandom.
const maxSecretBytes = 1 << 20

// Password reads the file of --password-file, or without one DISKV_PASSWORD. A secret is never
// the value of a flag, because every user of a machine can read command lines.
func Password(path string, env func(string) (string, bool)) (input.Secret, error) {
	return readSecret("password", path, 1, env)
}

// PasswordIn returns the password in a file that no flag names.
func PasswordIn(path string) (string, error) {
	content, err := readSmall(path)
	if err != nil {
		return "", err
	}
	s := input.SecretOfFile(path, content, 1)
	return s.Meant, s.Err
}

// ClusterSecret is like [Password] for --cluster-secret-file and DISKV_CLUSTER_SECRET. They
// have two values during a change of the secret.
func ClusterSecret(path string, env func(string) (string, bool)) (input.Secret, error) {
	return readSecret("cluster-secret", path, 2, env)
}

// readSecret returns an error only if no reading is possible.
func readSecret(name, path string, most int, env func(string) (string, bool)) (s input.Secret, err error) {
	if path != "" {
		content, err := readSmall(path)
		if err != nil {
			return s, Usage("--%s-file: %w", name, err)
		}
		s = input.SecretOfFile(path, content, most)
	} else if content, given := env(variable(name)); given {
		s = input.SecretOfVariable(variable(name), content, most)
	}
	if s.Err != nil && s.Literal == "" {
		return s, UsageError{Err: s.Err}
	}
	return s, nil
}

func readSmall(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
	if len(content) > maxSecretBytes {
		return "", Usage("%s has more than %s: give the right file", path, bytesize.Format(maxSecretBytes))
	}
	return string(content), err
}
