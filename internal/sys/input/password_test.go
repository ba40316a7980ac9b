package input

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMessageShowsNoPartOfAPassword(t *testing.T) {
	for message, want := range map[string]string{
		"open redis://app:sesame@a:1: no such file":        "open redis://app:xxxxx@a:1: no such file",
		"open redis:/app:sesame@a:1: no such file":         "open redis:/app:xxxxx@a:1: no such file",
		`"s3://key:open/@sesame@bucket" is a file`:         `"s3://key:xxxxx@bucket" is a file`,
		"at redis://a:1?db=1&password=sesame now":          "at redis://a:1?db=1&password=xxxxx now",
		"at redis://app:open@a:1?auth=sesame now":          "at redis://xxxxx@a:1?auth=xxxxx now",
		"at redis://app:open?pass=sesame@a:1 now":          "at xxxxx now",
		"at redis://a:1?password=open@sesame now":          "at xxxxx now",
		"redis://:open@a:1 or redis://:sesame@b:2":         "redis://:xxxxx@a:1 or redis://:xxxxx@b:2",
		"redis://app@a:1 wants pass=word, says me@example": "redis://app@a:1 wants pass=word, says me@example",
	} {
		require.Equal(t, want, WithoutPasswords(message))
		require.Equal(t, want, WithoutPasswords(want), "a second pass changes nothing")
	}
}
