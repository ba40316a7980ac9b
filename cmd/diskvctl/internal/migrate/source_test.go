package migrate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseURL(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pass@word")
	require.NoError(t, os.WriteFile(file, []byte("sesame\n"), 0o600))
	login := func(user, password string) Login { return Login{User: user, Password: password} }
	encrypted := Login{TLS: true}
	for text, want := range map[string]Source{
		"redis://a":                                      {Hosts: []string{"a:6379"}},
		"redis://u:p@/?@a:1/0":                           {Hosts: []string{"a:1"}, Login: login("u", "p@/?")},
		"redis+sentinel://:p@a,[::1],b:1/shop":           {Hosts: []string{"a:26379", "[::1]:26379", "b:1"}, Master: "shop", Login: login("", "p")},
		"redis+sentinel://a/shop?sentinel-user=joe@corp": {Hosts: []string{"a:26379"}, Master: "shop", SentinelLogin: login("joe@corp", "")},
		"rediss+sentinel://a/shop/0":                     {Hosts: []string{"a:26379"}, Master: "shop", Login: encrypted, SentinelLogin: encrypted},
		"redis+sentinel://a/shop?sentinel-user=s&sentinel-password-file=" + file: {Hosts: []string{"a:26379"}, Master: "shop", SentinelLogin: login("s", "sesame")},
	} {
		got, err := ParseURL(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{
		"a:6379":                         "must be a URL",
		"redis://:sesame@a/3":            "takes all databases",
		"redis://:sesame@a,b":            "several servers",
		"redis+sentinel://:sesame@a":     "must name the master",
		"redis+sentinel://:sesame@a:x/m": "no valid host",
		"redis://a?sentinel-user=sesame": "its options can be",
	} {
		_, err := ParseURL(text)
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "sesame")
	}
}

func TestSurveyNamesTheNewestPrimary(t *testing.T) {
	var all survey
	for _, s := range []*sentinel{
		{address: "a:1", id: "a", master: info{"ip": "old", "port": "1", "config-epoch": "9"}},
		{address: "alias:1", id: "a"},
		{address: "b:1", id: "b", master: info{"ip": "new", "port": "1", "config-epoch": "10"}},
		{address: "c:1", err: errSilent},
	} {
		all.add(s)
	}
	primary, err := all.primary()
	require.NoError(t, err)
	require.Equal(t, []any{"new:1", []string{"a:1", "b:1", "c:1"}}, []any{primary, all.addresses()})
	require.ErrorContains(t, all.complete(), "could promote a replica")
}
