package server

import (
	"testing"

	"github.com/leasehold/leasehold/server/config"
)

// Its key is random, so it would remove the copies of all others from the file.
func TestADevServerHasNoFileOfWrappedKeys(t *testing.T) {
	for _, path := range []string{"", "/var/lib/leasehold"} {
		c := config.Dev()
		c.Storage.Path = path
		if file := KeySettings(c).WrappedFile; file != "" {
			t.Errorf("storage.path %q: got %q", path, file)
		}
	}
}
