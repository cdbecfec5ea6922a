//go:build system

package workloads

import (
	"bytes"
	"path/filepath"
	"reflect"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
)

// rendered returns the objects that "kubectl apply -k" would send.
func rendered(t *testing.T) []any {
	t.Helper()
	return decode(t, "kustomization.yaml", command(t, nil, "kubectl", "kustomize", manifests))
}

// TestManifests: Kubernetes accepts the manifests, selectors match labels and names, and the examples use a service name that its
// certificate contains.
func TestManifests(t *testing.T) {
	objects := rendered(t)
	set := find[appsv1.StatefulSet](t, objects)
	labels := set.Spec.Template.Labels
	budget, network := find[policyv1.PodDisruptionBudget](t, objects), find[networkingv1.NetworkPolicy](t, objects)

	for name, selector := range map[string]map[string]string{
		"the stateful set": set.Spec.Selector.MatchLabels, "the disruption budget": budget.Spec.Selector.MatchLabels,
		"the network policy": network.Spec.PodSelector.MatchLabels,
	} {
		if !matches(selector, labels) {
			t.Errorf("%s selects %v, and the pods are %v", name, selector, labels)
		}
	}

	services := map[string]bool{}
	for _, object := range objects {
		if service, ok := object.(*corev1.Service); ok {
			services[service.Name] = matches(service.Spec.Selector, labels)
		}
	}
	if !services["leasehold"] {
		t.Errorf("the services are %v, want leasehold, which selects the pods", services)
	}
	if !services[set.Spec.ServiceName] {
		t.Errorf("the services are %v, want the stateful set's %s, which selects the pods", services, set.Spec.ServiceName)
	}

	examples, err := filepath.Glob(manifests + "/examples/*.yaml")
	if err != nil || len(examples) != 4 {
		t.Fatalf("%v %v, want four examples", examples, err)
	}
	for _, file := range examples {
		text := read(t, file)
		decode(t, filepath.Base(file), text)
		if !bytes.Contains(text, []byte("https://leasehold.leasehold.svc:8200")) {
			t.Errorf("%s does not speak to the service", file)
		}
	}
}

// TestBackupOverlay: the overlay adds a volume and the setting that names it, and nothing that a running stateful set would refuse.
func TestBackupOverlay(t *testing.T) {
	objects := decode(t, "the overlay", command(t, nil, "kubectl", "kustomize", manifests+"-backups"))
	got, claim := find[appsv1.StatefulSet](t, objects), find[corev1.PersistentVolumeClaim](t, objects)
	if claim.Namespace != got.Namespace {
		t.Errorf("the claim is in the namespace %q, want %q", claim.Namespace, got.Namespace)
	}
	const dir = "/var/backups/leasehold"
	want := find[appsv1.StatefulSet](t, rendered(t))
	pod := &want.Spec.Template.Spec
	node := &pod.Containers[0]
	node.Env = append(node.Env, corev1.EnvVar{Name: "LEASEHOLD_STORAGE__SNAPSHOT_DIR", Value: dir})
	node.VolumeMounts = append(node.VolumeMounts, corev1.VolumeMount{Name: "backups", MountPath: dir})
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "backups", VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name},
	}})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
