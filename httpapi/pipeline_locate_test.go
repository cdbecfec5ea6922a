package httpapi_test

import (
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestT29_OpenRoutesOfTheClusterDoNotTellWhichNamespacesExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)

		for _, row := range httpapi.Rows() {
			if !row.Open || !row.RootOnly {
				continue
			}

			existing := r.call(row.Method, row.Path, "", "{}", header("X-Vault-Namespace", "team"))
			unknown := r.call(row.Method, row.Path, "", "{}", header("X-Vault-Namespace", "none"))
			if existing.status != unknown.status || existing.text != unknown.text {
				t.Errorf("%s %s: got %d %s in a namespace that exists, and %d %s in one that does not",
					row.Method, row.Path, existing.status, existing.text, unknown.status, unknown.text)
			}
		}
	})
}

func TestANewClusterIsInitializedWhateverNamespaceTheShellNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Uninitialized: true})

		want(t, "init", r.call("PUT", "sys/init", "", "{}", header("X-Vault-Namespace", "team")), 200)
	})
}
