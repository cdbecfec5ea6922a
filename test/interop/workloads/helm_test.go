//go:build system || faults

package workloads

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	certv1 "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
)

const (
	chartDir    = root + "/packaging/helm/leasehold"
	auditValues = root + "/packaging/helm/audit-values.yaml"
	manual      = "operate/kubernetes.md"
)

// These kinds are added here so that the untagged tests do not compile their modules.
func init() {
	kinds["cert-manager.io/v1 Certificate"] = func() any { return new(certv1.Certificate) }
	kinds["cert-manager.io/v1 Issuer"] = func() any { return new(certv1.Issuer) }
	kinds["monitoring.coreos.com/v1 ServiceMonitor"] = func() any { return new(monitoringv1.ServiceMonitor) }
	kinds["monitoring.coreos.com/v1 PrometheusRule"] = func() any { return new(monitoringv1.PrometheusRule) }
}

// release is the input of "helm install" or "helm upgrade".
type release struct {
	namespace string
	values    map[string]any
	running   *appsv1.StatefulSet       // nil: a new installation
	pods      map[string]corev1.PodSpec // that run, by name
}

// newRelease merges files of values, as Helm does.
func newRelease(t *testing.T, files ...string) release {
	t.Helper()
	r := release{namespace: "leasehold", values: map[string]any{}}
	for _, file := range files {
		values, err := common.ReadValues([]byte(file))
		must(t, err)
		r.values = loader.MergeMaps(r.values, values)
	}
	return r
}

// render checks the values against the schema, and returns the manifests by their file names.
func (r release) render() (map[string]string, error) {
	chart, err := loader.Load(chartDir)
	if err != nil {
		return nil, err
	}
	options := common.ReleaseOptions{Name: "leasehold", Namespace: r.namespace, IsInstall: r.running == nil, IsUpgrade: r.running != nil}
	values, err := util.ToRenderValues(chart, r.values, options, nil)
	if err != nil {
		return nil, err
	}
	all, err := engine.RenderWithClientProvider(chart, values, setLookup{set: r.running, pods: r.pods})
	files := map[string]string{}
	for name, text := range all {
		if text = strings.TrimPrefix(strings.TrimSpace(text), "---\n"); text != "" && path.Ext(name) == ".yaml" {
			files[path.Base(name)] = text + "\n"
		}
	}
	return files, err
}

func (r release) objects(t *testing.T) (objects []any) {
	t.Helper()
	files, err := r.render()
	must(t, err)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		objects = append(objects, decode(t, name, []byte(files[name]))...)
	}
	return objects
}

// setLookup answers the templates' lookup of the running StatefulSet and its pods.
type setLookup struct {
	dynamic.NamespaceableResourceInterface
	set             *appsv1.StatefulSet
	pods            map[string]corev1.PodSpec
	kind, namespace string
}

func (l setLookup) GetClientFor(version, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	l.kind = version + " " + kind
	return l, true, nil
}

func (l setLookup) Namespace(name string) dynamic.ResourceInterface {
	l.namespace = name
	return l
}

func (l setLookup) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	if spec, ok := l.pods[name]; ok && l.kind == "v1 Pod" && l.namespace == l.set.Namespace {
		object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&corev1.Pod{Spec: spec})
		return &unstructured.Unstructured{Object: object}, err
	}
	if l.set == nil || l.kind != "apps/v1 StatefulSet" || l.namespace != l.set.Namespace || name != l.set.Name {
		return nil, apierrors.NewNotFound(appsv1.Resource("statefulsets"), name)
	}
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(l.set)
	return &unstructured.Unstructured{Object: object}, err
}

// findAll returns the objects of a type.
func findAll[T any](objects []any) (found []*T) {
	for _, object := range objects {
		if o, ok := object.(*T); ok {
			found = append(found, o)
		}
	}
	return found
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
