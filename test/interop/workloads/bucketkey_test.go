//go:build system

package workloads

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// bucketVariables returns the names that the manual gives to the two parts of the bucket's key.
func bucketVariables(t *testing.T) (id, secret string) {
	page := string(read(t, root+"/docs/"+manual))
	return printed(t, page, `(\w*AWS_ACCESS_KEY_ID)`), printed(t, page, `(\w*AWS_SECRET_ACCESS_KEY)`)
}

// The plain variables of AWS would also sign the calls of KMS and of the aws engine, in place of the pods' role.
func TestTheKeyOfTheBucketIsOnlyForUploads(t *testing.T) {
	id, secret := bucketVariables(t)
	variables := fmt.Sprintf("extraEnv: [{name: %s, value: a}, {name: %s, value: b}]", id, secret)
	r := newRelease(t, block(t, manual, "settings:\n  storage:"), variables)

	settings := nodeSettings(t, find[appsv1.StatefulSet](t, r.objects(t)))
	for _, key := range []string{"storage.snapshot_upload.aws_access_key_id", "storage.snapshot_upload.aws_secret_access_key"} {
		if got := settings[key].Source; got != "environment" {
			t.Errorf("with %s and %s, %s comes from %q, want the environment", id, secret, key, got)
		}
	}
}
