package input

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMessageShowsNoPartOfAPassword(t *testing.T) {
	for message, want := range map[string]string{
		"open redis://app:sesame@a:1: no such file":           "open redis://app:xxxxx@a:1: no such file",
		"open redis:/app:sesame@a:1: no such file":            "open redis:/app:xxxxx@a:1: no such file",
		`"s3://key:open/@sesame@bucket" is a file`:            `"s3://key:xxxxx@bucket" is a file`,
		"at redis://a:1?db=1&password=sesame now":             "at redis://a:1?db=1&password=xxxxx now",
		"at redis://app:open@a:1?auth=sesame now":             "at redis://xxxxx@a:1?auth=xxxxx now",
		"at redis://app:open?pass=sesame@a:1 now":             "at xxxxx now",
		"at redis://a:1?password=open@sesame now":             "at xxxxx now",
		"redis://:open@a:1 or redis://:sesame@b:2":            "redis://:xxxxx@a:1 or redis://:xxxxx@b:2",
		"redis://sesame@a:1 wants pass=word, says me@example": "redis://xxxxx@a:1 wants pass=word, says me@example",
		"open app:sesame@a:1: no such file":                   "open app:xxxxx@a:1: no such file",
		"sesame@a:1 or sesame@[::1]:1":                        "xxxxx@a:1 or xxxxx@[::1]:1",
		"redis//app:sesame@a or redis/sesame@a":               "redis//app:xxxxx@a or redis/xxxxx@a",
		"redis://ada@example.org:sesame@a:1":                  "redis://xxxxx@a:1",
		"app:open//sesame@a:1":                                "app:xxxxx@a:1",
		"+@all diskvd@1 user:ada@example.org s3://b/me@home":  "+@all diskvd@1 user:ada@example.org s3://b/me@home",
	} {
		require.Equal(t, want, WithoutPasswords(message))
		require.Equal(t, want, WithoutPasswords(want), "a second pass changes nothing")
	}
}

func TestATypedPasswordMayHaveSpacesAndQuotes(t *testing.T) {
	const typed = `app:open "sesame@a`
	require.Equal(t, `open app:xxxxx@a, or "app:xxxxx@a"`, WithoutPasswords(`open app:open "sesame@a, or "app:open \"sesame@a"`, "history", typed))
}

func TestATypedLoginMayLackItsSign(t *testing.T) {
	for typed, want := range map[string]string{
		"redis://:sesame10.0.0.1:6379":  "redis://:xxxxx",
		"rediss://app:1sesame":          "rediss://app:xxxxx",
		"redis://a:1?pasword=sesame":    "redis://a:1?pasword=xxxxx",
		"redis://a:1/0?password-file=f": "redis://a:1/0?password-file=f",
		"redis+sentinel://a:1,b:2/m":    "redis+sentinel://a:1,b:2/m",
		"redis://[::1]:6379":            "redis://[::1]:6379",
	} {
		require.Equal(t, "open "+want, WithoutPasswords("open "+typed, typed))
	}
}
