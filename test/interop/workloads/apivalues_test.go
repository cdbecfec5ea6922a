//go:build system

package workloads

import (
	"reflect"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
)

// TestPodsWithAnAPICertificate runs such pods before a release.
func TestChartTellsItsClientsOfTheAPICertificate(t *testing.T) {
	for values, want := range map[string]struct{ name, podCA, monitorCA string }{
		"{secretName: api}": {"leasehold.leasehold.svc", "/etc/leasehold-api/ca.crt", "api/ca.crt"},
		"{secretName: api, serverName: a.example.com, publicCA: true}": {"a.example.com", "", ""},
	} {
		objects := newRelease(t, block(t, manual, "serviceMonitor:"), "apiCertificate: "+values).objects(t)
		variables := map[string]string{}
		for _, variable := range environment(t, find[appsv1.StatefulSet](t, objects), "leasehold-0", "127.0.0.1") {
			name, value, _ := strings.Cut(variable, "=")
			variables[name] = value
		}
		for name, value := range map[string]string{
			"LEASEHOLD_LISTENER__TLS_CERT_FILE": "/etc/leasehold-api/tls.crt",
			"LEASEHOLD_CLUSTER_TLS__CERT_FILE":  "/etc/leasehold/leasehold-0.pem",
			"VAULT_TLS_SERVER_NAME":             want.name,
			"VAULT_CACERT":                      want.podCA,
		} {
			if variables[name] != value {
				t.Errorf("%s: got %s=%q, want %q", values, name, variables[name], value)
			}
		}

		monitor, ca := find[monitoringv1.ServiceMonitor](t, objects).Spec.Endpoints[0].TLSConfig, ""
		if secret := monitor.CA.Secret; secret != nil {
			ca = secret.Name + "/" + secret.Key
		}
		if *monitor.ServerName != want.name {
			t.Errorf("%s: Prometheus expects the name %s, want %s", values, *monitor.ServerName, want.name)
		}
		if ca != want.monitorCA {
			t.Errorf("%s: Prometheus trusts the CA %q, want %q", values, ca, want.monitorCA)
		}
	}
}

// With "helm upgrade --reuse-values", the values that an earlier chart lacks have no default.
func TestChartIgnoresAnAPICertificateWithoutASecret(t *testing.T) {
	monitored := block(t, manual, "serviceMonitor:")
	want := newRelease(t, monitored).objects(t)
	for _, values := range []string{"apiCertificate: null", "apiCertificate: {serverName: a.example.com, publicCA: true}"} {
		if got := newRelease(t, monitored, values).objects(t); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", values, got, want)
		}
	}
}
