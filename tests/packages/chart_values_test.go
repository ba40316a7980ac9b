//go:build packages

package packages

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const render = "helm template shop packaging/helm --namespace prod "

func TestChartContents(t *testing.T) {
	s := newShell(t)
	s.run("helm lint --strict packaging/helm")
	text := s.run(render + "--set members=5,storage.className=fast")
	for _, want := range []string{
		image, "replicas: 5", `,shop-diskv-4.shop-diskv-members.prod.svc.cluster.local:7379"`, `storageClassName: "fast"`,
		"podManagementPolicy: Parallel", "publishNotReadyAddresses: true", "minAvailable: 4", "settle=30s", "podAntiAffinity",
		`["form","--members=5","--form=true"]`, "DISKV_AWAIT_INIT",
	} {
		require.Contains(t, text, want)
	}
	require.NotRegexp(t, `(?im)bootstrap|^kind: (Secret|ClusterRole|NetworkPolicy|ServiceMonitor|PrometheusRule|CronJob)|name: shop-diskv-formed$`, text)
	require.NotContains(t, s.run(render+"--no-hooks"), "helm.sh/hook")
	require.NotContains(t, s.run(render+"-s templates/statefulset.yaml"), "emptyDir:", "kubectl drain refuses to delete one")
	require.NotContains(t, s.run(render+"--set spreadBy="), "podAntiAffinity")
	require.Contains(t, s.run(render+"--set settleSeconds=null"), "settle=30s")
	require.Contains(t, s.run(render+"--set form=false,members=1"), `["form","--members=1","--form=false"]`)
	require.NotContains(t, text, "minReadySeconds:")
	require.Contains(t, s.run(render+"--set image.tag=0.7.0,image.release=0.4"), "AWAIT_INIT", "an upgrade reuses the old value")

	for _, rule := range regexp.MustCompile(`.*apiGroups.*`).FindAllString(s.run(render+"--set switchTLS=disable"), -1) {
		require.Regexp(t, `resourceNames|\[pods\], verbs: \[list\]`, rule)
	}
	formJob := func(values string) string {
		return regexp.MustCompile(`shop-diskv-form-\w+`).FindString(s.run(render + values))
	}
	require.Equal(t, formJob(""), formJob("--set settleSeconds=3"))
	require.NotEqual(t, formJob(""), formJob("--set image.tag=next"), "the template of a job cannot change")
}

func TestChartRefusesWrongValues(t *testing.T) {
	s := newShell(t)
	for values, message := range map[string]string{
		"members=2":                         "members",
		"replicas=5":                        "'members'",
		"storage.storageClass=fast":         "'className'",
		"resources.limits.mem=1Gi":          "'memory'",
		"metrics.serviceMonitor.enable=1":   "'enabled'",
		"tolerations[0].efect=NoSchedule":   "'effect'",
		"image.tag=0.6.0":                   "needs an image of release 0.7",
		"restore={--from=/backups}":         "use diskvctl kubernetes restore",
		"flags={--peers=}":                  "conflicts",
		"env.DISKV_BOOTSTRAP=true":          "conflicts",
		"diskvConfig=tls-port 6379":         "conflicts",
		"diskvConfig=requirepass x":         "must not set the default user",
		"auth.aclConfig=user default on >x": "must not set the default user",
		"podLabels.diskv/job=x":             "selects its pods",
		"verify.schedule=@daily":            "needs verify.location",
	} {
		s.refuses(render+"--set '"+values+"'", message)
	}
}

func TestChartRendersEachValue(t *testing.T) {
	s := newShell(t)
	text := s.run(render + `-f - <<'END'
diskvConfig: maxmemory-policy allkeys-lru
auth: {aclConfig: user shop on nopass}
env: {LIMIT: 1000000}
tlsSecret: tls
verify: {schedule: "0 3 * * *", location: s3://b, keySecret: key}
podLabels: {team: 7}
extraVolumes: [{name: ca, configMap: {name: ca}}]
extraVolumeMounts: [{name: ca, mountPath: /ca}]
affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]}}
topologySpreadConstraints: [{topologyKey: zone}]
service: {type: NodePort, port: 6379, nodePort: 30000, annotations: {internal: true}}
networkPolicy: {enabled: true, monitoring: [{namespaceSelector: {}}]}
metrics: {serviceMonitor: {enabled: true, extraLabels: {release: p}}, prometheusRule: {enabled: true}}
END`)
	for _, want := range []string{
		"users.acl:", "DISKV_CONFIG", `"diskv/files":`, `{name: "LIMIT", value: "1000000"}`, `"team":"7"`, `"mountPath":"/ca"`,
		`["diskvctl","backup","verify","s3://b","--private-key=/etc/diskv/key/backup.key"]`, `{"configMap":{"name":"ca","optional":true},"name":"ca"}`,
		`"topologyKey":"kubernetes.io/hostname"},{"topologyKey":"rack"}]`, `[{"topologyKey":"zone"}]`,
		"port: 6379, targetPort: 7379, nodePort: 30000", `{"internal":"true"}`, `from: [{"namespaceSelector":{}}]`,
		`"release":"p"`, "serverName: shop-diskv-0.shop-diskv-members.prod.svc.cluster.local\n", "alert: DiskvNoLeader",
	} {
		require.Contains(t, text, want)
	}

	t.Log("with --reuse-values, a release of 0.4 has only its own values")
	fresh := s.run(render)
	s.run(`git -C "$repository" show 471a3376:packaging/helm/values.yaml > packaging/helm/values.yaml`)
	require.Equal(t, strings.Replace(fresh, "  type: \"ClusterIP\"\n", "", 1), s.run(render))
}

func TestChartRunsInStrictClusters(t *testing.T) {
	s := newShell(t)
	text := s.run(render + `--set enabled=true,resources.limits.cpu=1,switchTLS=disable,verify.schedule=@daily,verify.location=/b --set-string jobAnnotations.mesh=off ` +
		`--set podSecurityContext.runAsUser=null,podSecurityContext.runAsGroup=null,podSecurityContext.fsGroup=null`)
	require.NotContains(t, text, "65532")
	pods := 0
	for object := range strings.SplitSeq(text, "\n---\n") {
		if !strings.Contains(object, "runAsNonRoot") {
			continue
		}
		pods++
		require.Regexp(t, `limits\\?"?: ?\{[^}]*cpu`, object)
		require.Equal(t, !strings.Contains(object, "\nkind: StatefulSet"), strings.Contains(object, "mesh"), object)
	}
	require.Equal(t, 8, pods)
}

func TestChartGivesNoToolALimitBelowItsRequest(t *testing.T) {
	text := newShell(t).run(render + "--set resources.limits.cpu=2,tools.resources.requests.cpu=3")
	require.Contains(t, strings.ReplaceAll(text, `\`, ""), `{"limits":{"cpu":3},"requests":{"cpu":3}}`)
}

func TestChartAsASubchart(t *testing.T) {
	s := newShell(t)
	s.run(`mkdir -p shop/charts; cp -R packaging/helm shop/charts/diskv
		echo '{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{name: diskv, version: "*"}]}' > shop/Chart.yaml
		echo 'diskv: {assignedIDs: true, resources: {limits: {cpu: 2}}, tools: {resources: {limits: {memory: 7Gi}}}}' > shop/values.yaml`)
	text := s.run("helm template shop shop")
	require.NotContains(t, text, "65532")
	require.Regexp(t, `cpu\W+2\W+memory\W+7Gi`, text)

	s.run(`echo '{apiVersion: v2, name: shop, version: 1.0.0,
		dependencies: [{name: diskv, version: "*", alias: cache}, {name: diskv, version: "*", alias: queue}]}' > shop/Chart.yaml`)
	_, err := s.try("helm template shop shop")
	require.ErrorContains(t, err, "only one diskv group")
}

func TestSchemaListsTheNamesOfEachLevel(t *testing.T) {
	content, err := os.ReadFile(repository + "/packaging/helm/values.schema.json")
	require.NoError(t, err)
	type schema struct {
		PropertyNames           struct{ Enum []string }
		Properties, Definitions map[string]*schema
		Items                   *schema
	}
	var check func(path string, s *schema)
	check = func(path string, s *schema) {
		if s.Properties != nil {
			require.ElementsMatch(t, slices.Collect(maps.Keys(s.Properties)), s.PropertyNames.Enum, path)
		}
		for _, level := range []map[string]*schema{s.Properties, s.Definitions} {
			for name, inner := range level {
				check(path+"."+name, inner)
			}
		}
		if s.Items != nil {
			check(path+"[]", s.Items)
		}
	}
	top := new(schema)
	require.NoError(t, json.Unmarshal(content, top))
	require.Contains(t, top.Properties, "storage")
	check("", top)
}
