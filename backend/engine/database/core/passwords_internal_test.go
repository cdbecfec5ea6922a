package core

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// A connection keeps the options of its former plugin.
func TestAPasswordWrittenForRedisIsNotSentToAnotherKindOfServer(t *testing.T) {
	for plugin, want := range map[string][]string{
		"redis-database-plugin": {"rotated", "written"}, "postgresql-database-plugin": {"rotated"},
	} {
		c := ofPlugin(plugin)
		c.Password = "rotated"
		c.Options = dialect.Options{writtenKey: json.RawMessage(`"written"`)}
		if got := c.Settings().Passwords; !slices.Equal(got, want) {
			t.Errorf("%s: got the passwords %q, want %q", plugin, got, want)
		}
	}
}
