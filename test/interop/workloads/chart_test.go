//go:build system

package workloads

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	"helm.sh/helm/v4/pkg/strvals"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	security "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
)

// TestChart renders the defaults, the manual's examples and all other values. A Secret would fail it, since decode has no such kind.
func TestChart(t *testing.T) {
	admission, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	must(t, err)
	restricted := security.LevelVersion{Level: security.LevelRestricted, Version: security.LatestVersion()}
	others := []string{"", string(read(t, "testdata/values.yaml")), "serviceAccount: {create: false}", "rbac: {create: false}",
		"networkPolicy: {enabled: false}", string(read(t, auditValues))}

	for i, values := range append(others, blocks(t, manual, "yaml")...) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Log(values)
			r := newRelease(t, values)
			for _, message := range lint.RunAll(chartDir, newRelease(t, values).values, r.namespace).Messages {
				if message.Severity > support.InfoSev {
					t.Error(message)
				}
			}

			objects := r.objects(t)
			if !reflect.DeepEqual(objects, r.objects(t)) {
				t.Error("a second rendering differs")
			}

			set := find[appsv1.StatefulSet](t, objects)
			pod := set.Spec.Template
			if result := policy.AggregateCheckResults(admission.EvaluatePod(restricted, &pod.ObjectMeta, &pod.Spec)); !result.Allowed {
				t.Error(result.ForbiddenDetail())
			}
			if set.Spec.PersistentVolumeClaimRetentionPolicy != nil {
				t.Error("the stateful set has a retention policy, so uninstalling may delete volumes")
			}
			if findAll[corev1.PersistentVolumeClaim](objects) != nil {
				t.Error("the chart has claims of its own, so uninstalling may delete volumes")
			}
			nodeSettings(t, set)

			text, err := json.Marshal(objects)
			must(t, err)
			for _, marker := range regexp.MustCompile(`marker-\w+`).FindAllString(values, -1) {
				if !strings.Contains(string(text), marker) {
					t.Errorf("%s is not in the manifests", marker)
				}
			}
		})
	}
}

type setting struct{ Source string }

// nodeSettings has the binary check a pod's variables, and returns all its settings.
func nodeSettings(t *testing.T, set *appsv1.StatefulSet) (settings map[string]setting) {
	t.Helper()
	var warnings strings.Builder
	cmd := exec.Command(root+"/bin/leasehold", "config", "-format=json")
	cmd.Env, cmd.Stderr = environment(t, set, "leasehold-0", "127.0.0.1"), &warnings
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("leasehold config: %v\n%s", err, &warnings)
	}
	if warnings.Len() > 0 {
		t.Fatalf("leasehold config warns:\n%s", &warnings)
	}
	must(t, json.Unmarshal(out, &settings))
	return settings
}

// The schema lists the settings because a node only warns of a misspelled variable.
func TestChartTakesEverySettingButItsOwnAndCredentials(t *testing.T) {
	credential := regexp.MustCompile(`([._]token|secret_key|secret_access_key)$`)
	for key, s := range nodeSettings(t, find[appsv1.StatefulSet](t, newRelease(t).objects(t))) {
		own := (s.Source == "environment" && key != "log_format" && key != "seal.key_file") || key == "storage.path" ||
			key == "listener.tls_client_ca_file" // the kubelet has no certificate for its probes
		want := !own && (!credential.MatchString(key) || key == "require_join_token")
		r := newRelease(t, "extraVolumeMounts: [{name: a, mountPath: /x}]")
		value := cmp.Or(map[string]string{"drain_time": "30s", "log_level": "warn", "log_format": "text"}[key], "/x")
		must(t, strvals.ParseInto("settings."+key+"="+value, r.values))
		if _, err := r.render(); (err == nil) != want {
			t.Errorf("values.schema.json, %s: got %v, want it accepted: %v", key, err, want)
		}
	}
}

func TestChartWritesSettingsAsVariables(t *testing.T) {
	r := newRelease(t, string(read(t, "testdata/values.yaml")), `settings: {seal: {key_file: ""}, drain_time: 0}`)
	got := environment(t, find[appsv1.StatefulSet](t, r.objects(t)), "leasehold-0", "127.0.0.1")
	for _, want := range []string{
		"UI=false", "DRAIN_TIME=0", "STORAGE__SNAPSHOT_THRESHOLD=2000000", "BOOTSTRAP_EXPECT=5",
		"LISTENER__X_FORWARDED_FOR_AUTHORIZED_ADDRS=192.0.2.1,192.0.2.2",
	} {
		if !slices.Contains(got, "LEASEHOLD_"+want) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	if strings.Contains(fmt.Sprint(got), "SEAL__KEY_FILE") {
		t.Errorf("got %v, want no key file", got)
	}
}

func TestChartRefusesMistakes(t *testing.T) {
	for values, want := range map[string]string{
		"replicas: 5":                              "replicas",
		"replicaCount: 2":                          "replicaCount",
		"image: {tag: latest}":                     "tag the image with its version",
		"podDisruptionBudget: {maxUnavailable: 2}": "maxUnavailable",
		"podLabels: {app.kubernetes.io/name: a}":   "podLabels",
		"certManager: {issuerRef: {kind: Issuer}}": "issuerRef",
		"serviceMonitor: {enabled: true}":          "Prometheus would be refused",
		"settings: {drain_time: 31s}":              "drain_time",
		"settings: {drain_time: 1m}":               "drain_time",
		"settings: {storage: {snapshot_dir: /a}}":  "no writable volume",
		"settings: {log_level: INFO}":              "log_level",
		"settings:":                                "delete that line",
		"settings: {hold_featur_level: true}":      "hold_featur_level",
	} {
		if _, err := newRelease(t, values).render(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestChartScalesDownOnlyWhileNoOtherPodIsReplaced(t *testing.T) {
	five := find[appsv1.StatefulSet](t, newRelease(t, "replicaCount: 5").objects(t))
	for values, want := range map[string]bool{
		"replicaCount: 5":                          true,
		"replicaCount: 3":                          false,
		"podDisruptionBudget: {maxUnavailable: 0}": true,
		"podDisruptionBudget: {maxUnavailable: 0}\nupdateStrategy: {type: RollingUpdate}": false,
	} {
		r := newRelease(t, values)
		r.running = five
		if _, err := r.render(); (err == nil) != want {
			t.Errorf("%s: got %v, want it accepted: %v", values, err, want)
		}
	}
}

func TestChartScalesUpWithoutARollingUpdate(t *testing.T) {
	r := newRelease(t, "updateStrategy: {type: RollingUpdate}", "replicaCount: 5")
	r.running = find[appsv1.StatefulSet](t, newRelease(t).objects(t))
	if _, err := r.render(); err == nil || !strings.Contains(err.Error(), "OnDelete") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestChartMonitorsOnlyPodsThatAllowIt(t *testing.T) {
	monitored := block(t, manual, "serviceMonitor:")
	for podValues, want := range map[string]bool{"": false, monitored: true} {
		r := newRelease(t, monitored)
		r.running = find[appsv1.StatefulSet](t, r.objects(t))
		r.pods = map[string]corev1.PodSpec{"leasehold-2": podOf(t, podValues).Spec}
		if _, err := r.render(); (err == nil) != want {
			t.Errorf("a pod with %q: got %v, want it accepted: %v", podValues, err, want)
		}
	}
}

func TestChartForATrial(t *testing.T) {
	set := find[appsv1.StatefulSet](t, newRelease(t, "singleMachine: true", `persistence: {storageClass: "-"}`).objects(t)).Spec
	affinity, class := set.Template.Spec.Affinity, *set.VolumeClaimTemplates[0].Spec.StorageClassName
	if affinity != nil {
		t.Errorf("got the affinity %v, want none", affinity)
	}
	if class != "" {
		t.Errorf("got the storage class %q, want none", class)
	}
}

// The API server refuses the field in a Service of the type ClusterIP.
func TestChartSetsTheTrafficPolicyOnlyForClientsOutside(t *testing.T) {
	for values, want := range map[string]corev1.ServiceExternalTrafficPolicy{
		"service: {type: LoadBalancer}":                               "",
		"service: {type: LoadBalancer, externalTrafficPolicy: Local}": "Local",
		"service: {type: NodePort, externalTrafficPolicy: Cluster}":   "Cluster",
		"service: {externalTrafficPolicy: Local}":                     "",
	} {
		services := findAll[corev1.Service](newRelease(t, values).objects(t))
		clients, nodes := services[0].Spec.ExternalTrafficPolicy, services[1].Spec.ExternalTrafficPolicy
		if clients != want {
			t.Errorf("%s: got the policy %q for clients, want %q", values, clients, want)
		}
		if nodes != "" {
			t.Errorf("%s: got the policy %q for the nodes, want none", values, nodes)
		}
	}
}

func podOf(t *testing.T, values string) corev1.PodTemplateSpec {
	return find[appsv1.StatefulSet](t, newRelease(t, values).objects(t)).Spec.Template
}

// An emptyDir stops "kubectl drain" and, unless the annotation names it, the cluster autoscaler.
func TestChartUsesLocalStorageOnlyIfNeeded(t *testing.T) {
	for values, want := range map[string]string{
		"":                                   "",
		"extraContainers: [{name: shipper}]": "audit",
		block(t, manual, "settings:\n  storage:"): "snapshots",
	} {
		pod, got := podOf(t, values), ""
		for _, v := range pod.Spec.Volumes {
			if v.EmptyDir != nil {
				got += v.Name
			}
		}

		if got != want {
			t.Errorf("%s: got the volumes %q, want %q", values, got, want)
		}
		if !strings.Contains(pod.Annotations["cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"], want) {
			t.Errorf("%s: got the annotations %v, want %q safe to evict", values, pod.Annotations, want)
		}
	}
}

func TestChartKeepsInstallationsApart(t *testing.T) {
	for namespace, name := range map[string]string{"leasehold": "leasehold", "team": "leasehold-team"} {
		r := newRelease(t, block(t, manual, "serviceMonitor:"))
		r.namespace = namespace
		objects := r.objects(t)

		b := find[rbacv1.ClusterRoleBinding](t, objects)
		if b.Name != name+"-token-review" {
			t.Errorf("%s: the binding is named %s, want %s-token-review", namespace, b.Name, name)
		}
		if b.Subjects[0].Namespace != namespace {
			t.Errorf("the binding's subject is in %q, want %q", b.Subjects[0].Namespace, namespace)
		}

		job := *find[monitoringv1.ServiceMonitor](t, objects).Spec.Endpoints[0].RelabelConfigs[0].Replacement
		rule := find[monitoringv1.PrometheusRule](t, objects).Spec.Groups[0].Rules[0].Expr.StrVal
		if job != name {
			t.Errorf("got the job %s, want %s", job, name)
		}
		if !strings.Contains(rule, fmt.Sprintf("job=%q", name)) {
			t.Errorf("got the rule %s, want the job %s in it", rule, name)
		}
	}
}

func TestChartGivesWayToOwnVolumes(t *testing.T) {
	pod := podOf(t, `
settings: {storage: {snapshot_upload: {aws_s3_bucket: backups}}}
extraContainers: [{name: shipper}]
extraVolumes: [{name: audit, emptyDir: {sizeLimit: 5Gi}}, {name: mine, emptyDir: {}}]
extraVolumeMounts: [{name: audit, mountPath: /var/log/leasehold}, {name: mine, mountPath: /var/backups/leasehold}]`).Spec

	if mounts := pod.Containers[0].VolumeMounts; len(mounts) != 4 {
		t.Errorf("got the mounts %v, want only data, keys and the two of the values", mounts)
	}
	if len(pod.Volumes) != 3 {
		t.Errorf("got the volumes %v, want only keys and the two of the values", pod.Volumes)
	}
}

// After all pods restart, leases end while no client can renew them.
func TestChartDoesNotDelayReadiness(t *testing.T) {
	node := find[appsv1.StatefulSet](t, newRelease(t).objects(t)).Spec.Template.Spec.Containers[0]
	if delay := max(node.StartupProbe.InitialDelaySeconds, node.ReadinessProbe.InitialDelaySeconds); delay > 0 {
		t.Errorf("the Service lacks a pod that serves for %d s", delay)
	}
}
