package harness

import (
	"os"
	"strings"
)

// ClearUserSettings removes the variables with which whoever runs the tests points clients at servers of their own. It is for TestMain.
func ClearUserSettings() {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); foreign.MatchString(variable) && name != "AWS_EC2_METADATA_DISABLED" {
			os.Unsetenv(name)
		}
	}
}
