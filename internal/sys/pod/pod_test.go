package pod

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAddressesOfTheChartArePods(t *testing.T) {
	p, ok := At("shop-diskv-2.shop-diskv-members.prod.svc.cluster.local:7379")
	require.True(t, ok)
	require.Equal(t, Pod{Name: "shop-diskv-2", Set: "shop-diskv", Namespace: "prod"}, p)
	require.Equal(t, "diskvctl kubernetes rotate -n prod --name shop-diskv", p.Command("rotate"))
	for _, other := range []string{"", "10.0.0.1:7379", "db-0.db.prod.svc.cluster.local:7379", "a-0.b-members.prod.svc.local:7379", "a-0.a-members.$(x).svc.local:7379"} {
		_, ok := At(other)
		require.False(t, ok, other)
	}
}
