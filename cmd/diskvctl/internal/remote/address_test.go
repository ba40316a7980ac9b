package remote

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLs(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(file, []byte("secret\r\n"), 0o600))
	home := filepath.Join(t.TempDir(), "joe@corp")
	require.NoError(t, os.Link(file, home))
	host := []string{"h:6379"}
	for text, want := range map[string]Address{
		"redis://h":                              {Hosts: host, DB: AllDatabases},
		"Valkey://[::1],b:1/":                    {Hosts: []string{"[::1]:6379", "b:1"}, DB: AllDatabases},
		"redis://secret@h/0":                     {Hosts: host, Password: "secret"},
		"redis://u:a%40b@h/3":                    {Hosts: host, User: "u", Password: "a@b", DB: 3},
		"redis://:a@/?#%:b@h?db=1":               {Hosts: host, Password: "a@/?#%:b", DB: 1},
		"redis://u@h/0?password-file=" + file:    {Hosts: host, User: "u", Password: "secret"},
		"redis://h?password-file=" + home:        {Hosts: host, Password: "secret", DB: AllDatabases},
		"redis://u@h?db=1&password-file=" + home: {Hosts: host, User: "u", Password: "secret", DB: 1},
		"unix:///joe@corp/s":                     {Hosts: []string{"unix:/joe@corp/s"}, DB: AllDatabases},
		"unix://a@b@/joe@corp/s":                 {Hosts: []string{"unix:/joe@corp/s"}, Password: "a@b", DB: AllDatabases},
		"unix://u:p@/run/redis.sock?db=2":        {Hosts: []string{"unix:/run/redis.sock"}, User: "u", Password: "p", DB: 2},
	} {
		got, err := ParseURL(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got.Address, text)
	}
	encrypted, err := ParseURL("rediss://h")
	require.NoError(t, err)
	require.NotNil(t, encrypted.TLS)
	for _, text := range []string{"http://:secret@h", "redis://u:secret", "redis://:secret@", "redis://:secret@h/x", "redis://h?password=secret", "redis://:secret@h?ca-file=/none"} {
		_, err := ParseURL(text)
		require.Error(t, err, text)
		require.NotContains(t, err.Error(), "secret")
	}
}
