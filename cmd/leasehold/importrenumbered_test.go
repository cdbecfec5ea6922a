package main

import (
	"fmt"
	"strings"
	"testing"
)

// busySecret gives the old server a secret with the versions first..last, of which one may be destroyed.
func busySecret(old *openBao, first, last, destroyed int) {
	var listed []string
	for n := first; n <= last; n++ {
		listed = append(listed,
			fmt.Sprintf(`"%d":{"created_time":"2020-01-01T00:00:00Z","deletion_time":"","destroyed":%v}`, n, n == destroyed))
		old.set(fmt.Sprintf(`GET secret/data/billing/api?version=%d {"data":{"key":"v%[1]d"}}`, n))
	}
	old.set(fmt.Sprintf(`GET secret/metadata/billing/api {"current_version":%d,"oldest_version":%d,"max_versions":0,"versions":{%s}}`,
		last, first, strings.Join(listed, ",")))
}

func TestImportNamesNoVersionOfARenumberedSecret(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	busySecret(old, 1500, 1509, 0)
	runImport(old.side, here, 0, "-apply")
	here.has("secret/data/billing/api?version=10", "v1509")
	busySecret(old, 1501, 1510, 1509) // 1509 has leaked: replaced and destroyed
	plan := runImport(old.side, here, 0, "-apply", "-overwrite")
	plan.says("secret/ | may still be readable here")
	if warnings := strings.Join(plan.tree("secret/").Warnings, "\n"); strings.Contains(warnings, "(version 9)") {
		t.Errorf("the leaked value is in version 10, but the warnings name 9:\n%s", warnings)
	}
}
