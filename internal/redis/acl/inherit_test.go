package acl

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInheritedDefaultUser(t *testing.T) {
	with := func(rules string) *Users {
		all, refusal := New().Set(Default, strings.Fields(rules), nil)
		require.Empty(t, refusal)
		return all
	}
	for _, tc := range []struct{ own, theirs, want string }{
		{">first", ">rotated", ">rotated"},
		{">first", ">first -flushall", ">first -flushall"},
		{">first", "off >first", "off >first"},
		{">first", "nopass", ">first"},
		{">own -keys", ">theirs", ">own -keys"},
		{"off", ">theirs", "off"},
	} {
		got, _ := with(tc.own).Inherit(with(tc.theirs))
		require.Equal(t, with(tc.want).Get("").rules(), got.Get("").rules(), tc)
		again, _ := got.Inherit(with(tc.theirs))
		require.Same(t, got, again)
	}
}

func TestInheritStaysWithinTheLimits(t *testing.T) {
	many := func(prefix string) *Users {
		all := New().next()
		for i := range maxUsers - 10 {
			require.Empty(t, all.put(&User{Name: fmt.Sprint(prefix, i), Born: 99, selectors: make([]selector, 1)}))
		}
		return all
	}
	own, theirs := many("own"), many("their")
	got, left := own.Inherit(theirs)
	require.Equal(t, maxUsers-19, left)
	require.Len(t, got.All(), maxUsers)
	require.Equal(t, own.Version, got.Named("their0").Born, "births belong to one group")
	require.Len(t, own.All(), maxUsers-9)
	again, _ := got.Inherit(theirs)
	require.Same(t, got, again)
}
