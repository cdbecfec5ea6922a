//go:build integration || system || faults

package workloads

import (
	"os"
	"regexp"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

const (
	root      = "../../.." // the root directory of the repository
	manifests = root + "/packaging/kubernetes"
)

// kinds are the types into which manifests are decoded. Those of the External Secrets operator are only read as YAML, since their
// types are not part of Kubernetes.
var kinds = map[string]func() any{
	"v1 ServiceAccount":                                          func() any { return new(corev1.ServiceAccount) },
	"v1 Service":                                                 func() any { return new(corev1.Service) },
	"v1 PersistentVolumeClaim":                                   func() any { return new(corev1.PersistentVolumeClaim) },
	"v1 ConfigMap":                                               func() any { return new(corev1.ConfigMap) },
	"apps/v1 Deployment":                                         func() any { return new(appsv1.Deployment) },
	"apps/v1 StatefulSet":                                        func() any { return new(appsv1.StatefulSet) },
	"policy/v1 PodDisruptionBudget":                              func() any { return new(policyv1.PodDisruptionBudget) },
	"networking.k8s.io/v1 NetworkPolicy":                         func() any { return new(networkingv1.NetworkPolicy) },
	"rbac.authorization.k8s.io/v1 ClusterRoleBinding":            func() any { return new(rbacv1.ClusterRoleBinding) },
	"external-secrets.io/v1 ExternalSecret":                      func() any { return new(map[string]any) },
	"generators.external-secrets.io/v1alpha1 VaultDynamicSecret": func() any { return new(map[string]any) },
}

// decode returns the objects of a file with several documents. A field that Kubernetes does not know fails the test.
func decode(t *testing.T, name string, text []byte) (objects []any) {
	t.Helper()
	for _, document := range regexp.MustCompile(`(?m)^---\n`).Split(string(text), -1) {
		var kind metav1.TypeMeta
		if err := yaml.Unmarshal([]byte(document), &kind); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		made, ok := kinds[kind.APIVersion+" "+kind.Kind]
		if !ok {
			t.Fatalf("%s: no type for %q of %q", name, kind.Kind, kind.APIVersion)
		}
		object := made()
		if err := yaml.UnmarshalStrict([]byte(document), object); err != nil {
			t.Errorf("%s, %s: %v", name, kind.Kind, err)
		}
		objects = append(objects, object)
	}
	return objects
}

// find returns the only object of a type.
func find[T any](t *testing.T, objects []any) *T {
	t.Helper()
	var found *T
	for _, object := range objects {
		if o, ok := object.(*T); ok {
			if found != nil {
				t.Fatalf("two objects of type %T", o)
			}
			found = o
		}
	}
	if found == nil {
		t.Fatalf("no object of type %T", found)
	}
	return found
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
