package disk

import (
	"log/slog"
	"reflect"
	"testing"
)

// TestS21_SyncingIsOn: where system calls cannot be traced, this test checks that the library's sync option is on. The log and
// the vote are in the same file.
func TestS21_SyncingIsOn(t *testing.T) {
	stores, err := Open(t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer stores.Close()
	for name, store := range map[string]any{"log": stores.journaled.db, "vote": stores.Stable.(checkedStable).StableStore} {
		off := reflect.ValueOf(store).Elem().FieldByName("conn").Elem().FieldByName("NoSync")
		if !off.IsValid() || off.Bool() {
			t.Errorf("%s: NoSync is %v, want false", name, off)
		}
	}
}
