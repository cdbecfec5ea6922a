//go:build system

package workloads

import (
	"encoding/json"
	"flag"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/yaml"
)

var update = flag.Bool("update", false, "rewrite packaging/kubernetes and the chart's alerts")

func TestManifestsAreRenderedFromTheChart(t *testing.T) {
	files, err := newRelease(t).render()
	must(t, err)
	want := map[string]string{chartDir + "/alerts.yml": string(read(t, root+"/docs/alerts.yml"))}
	for name, text := range files {
		want[manifests+"/"+name] = "# Rendered from packaging/helm/leasehold by \"make manifests\".\n" + text
	}
	for path, text := range want {
		if *update {
			must(t, os.WriteFile(path, []byte(text), 0o644))
		}
		if string(read(t, path)) != text {
			t.Errorf(`%s is out of date: run "make manifests"`, path)
		}
	}
}

func TestKustomizeAppliesWhatHelmInstalls(t *testing.T) {
	got, want := rendered(t), newRelease(t).objects(t)
	if len(got) != len(want) {
		t.Errorf("got %d objects, want %d", len(got), len(want))
	}
	for _, object := range want {
		if !slices.ContainsFunc(got, func(o any) bool { return reflect.DeepEqual(o, object) }) {
			t.Errorf("kustomize changes or omits %v", object)
		}
	}
}

func TestChartHasTheVersionOfTheProduct(t *testing.T) {
	want := string(regexp.MustCompile(`const version = "(.*)"`).FindSubmatch(read(t, root+"/cmd/leasehold/version.go"))[1])
	chart, err := loader.Load(chartDir)
	must(t, err)
	image := find[appsv1.StatefulSet](t, newRelease(t).objects(t)).Spec.Template.Spec.Containers[0].Image

	if chart.Metadata.Version != want {
		t.Errorf("Chart.yaml gives the version %s, want %s", chart.Metadata.Version, want)
	}
	if image != "leasehold:"+want {
		t.Errorf("Chart.yaml gives the image %s, want leasehold:%s", image, want)
	}

	if !strings.Contains(string(read(t, root+"/docs/"+manual)), "your-registry/"+image) {
		t.Errorf("docs/%s does not tag the image as %s", manual, image)
	}
	for _, file := range []string{"leasehold_" + want + "_linux_amd64.image.tar", "leasehold-" + want + ".tgz"} {
		if !strings.Contains(string(read(t, root+"/docs/start/install.md")), file) {
			t.Errorf("docs/start/install.md does not name %s", file)
		}
	}
}

func TestManifestsKeepTheReleasedNamesAndImmutableFields(t *testing.T) {
	released := decode(t, "released.yaml", read(t, "testdata/released.yaml"))
	ports := find[appsv1.StatefulSet](t, released).Spec.Template.Spec.Containers[0].Ports
	identity := func(object any) []any {
		fields := []any{reflect.TypeOf(object), object.(metav1.Object).GetName()}
		switch o := object.(type) {
		case *appsv1.StatefulSet:
			for i := range o.Spec.VolumeClaimTemplates { // as the API server does when it converts them
				o.Spec.VolumeClaimTemplates[i].TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "PersistentVolumeClaim"}
			}
			return append(fields, o.Spec.Selector, o.Spec.ServiceName, o.Spec.PodManagementPolicy, o.Spec.VolumeClaimTemplates,
				o.Spec.RevisionHistoryLimit)
		case *corev1.Service:
			return append(fields, o.Spec)
		case *networkingv1.NetworkPolicy: // the released one has names for the same ports
			numberPorts(o, ports)
		}
		object.(metav1.Object).SetNamespace("")
		return append(fields, object)
	}

	current := rendered(t)
	for _, old := range released {
		if !slices.ContainsFunc(current, func(o any) bool { return reflect.DeepEqual(identity(o), identity(old)) }) {
			t.Errorf("nothing has %v", identity(old))
		}
	}
}

// numberPorts replaces the names of a container's ports in a policy by their numbers.
func numberPorts(policy *networkingv1.NetworkPolicy, ports []corev1.ContainerPort) {
	for _, rule := range policy.Spec.Ingress {
		for _, allowed := range rule.Ports {
			named := func(p corev1.ContainerPort) bool { return p.Name == allowed.Port.StrVal }
			if i := slices.IndexFunc(ports, named); i >= 0 {
				*allowed.Port = intstr.FromInt32(ports[i].ContainerPort)
			}
		}
	}
}

// OVN-Kubernetes reads a named port as all ports.
func TestNetworkPolicyHasPortNumbers(t *testing.T) {
	for _, rule := range find[networkingv1.NetworkPolicy](t, newRelease(t).objects(t)).Spec.Ingress {
		for _, allowed := range rule.Ports {
			if allowed.Port.Type != intstr.Int {
				t.Errorf("got the port %s, want a number", allowed.Port)
			}
		}
	}
}

// The API server has added rollingUpdate to the released set, and refuses it beside OnDelete. The patch of "kubectl apply" must remove it.
func TestManifestsPatchTheReleasedSet(t *testing.T) {
	released := setAsJSON(t, read(t, "testdata/released.yaml"))
	const defaults = `{"spec": {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}}}`
	live, err := strategicpatch.StrategicMergePatch(released, []byte(defaults), appsv1.StatefulSet{})
	must(t, err)
	schema, err := strategicpatch.NewPatchMetaFromStruct(appsv1.StatefulSet{})
	must(t, err)
	for _, dir := range []string{manifests, manifests + "-backups"} {
		applied := setAsJSON(t, command(t, nil, "kubectl", "kustomize", dir))
		patch, err := strategicpatch.CreateThreeWayMergePatch(released, applied, live, schema, true)
		must(t, err)
		patched, err := strategicpatch.StrategicMergePatch(live, patch, appsv1.StatefulSet{})
		must(t, err)
		var got, want appsv1.StatefulSet
		must(t, json.Unmarshal(patched, &got))
		must(t, json.Unmarshal(applied, &want))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %s, want %s", dir, patched, applied)
		}
	}
}

// setAsJSON returns the StatefulSet among some manifests with its nulls, which decoding would drop.
func setAsJSON(t *testing.T, text []byte) []byte {
	t.Helper()
	documents := strings.Split(string(text), "\n---\n")
	i := slices.IndexFunc(documents, func(d string) bool { return strings.Contains(d, "\nkind: StatefulSet\n") })
	set, err := yaml.YAMLToJSON([]byte(documents[i]))
	must(t, err)
	return set
}
