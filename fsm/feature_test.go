package fsm

import (
	"reflect"
	"testing"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// lastOfLevelOne is the highest type number of the commands of feature level 1.
const lastOfLevelOne = 56

// TestT30_EveryCommandHasItsLevel: every command added later has a level that this build understands, and some command or the
// stored data needs the level of the build.
func TestT30_EveryCommandHasItsLevel(t *testing.T) {
	highest := uint32(feature.RoleCreation)
	for i, row := range commandTypes {
		number, level := row.number, LevelOf(row.new())
		if byNumber[number] != &commandTypes[i] {
			t.Errorf("command %d (%T): its number has two rows", number, row.new())
		}
		if byMessage[reflect.TypeOf(row.new())] != &commandTypes[i] {
			t.Errorf("command %d (%T): its message has two rows", number, row.new())
		}

		switch {
		case number > lastOfLevelOne && level < 2:
			t.Errorf("command %d (%T) is new and has the first level", number, row.new())
		case number <= lastOfLevelOne && level != 1:
			t.Errorf("command %d (%T) has level %d, want 1: nodes of the first level know it", number, row.new(), level)
		}
		highest = max(highest, level)
	}

	if highest != feature.Current {
		t.Errorf("the build's feature level is %d, want %d, which is the highest that anything needs", feature.Current, highest)
	}
}

// An older member would drop the name, and its state would differ.
func TestT30_AConnectionWaitsForItsLevel(t *testing.T) {
	grant := &command.Grant{Connection: "config/main"}
	for _, cmd := range []Command{
		&command.Reserve{Grant: grant}, &command.Acquire{Grant: grant}, &InCall{Command: &command.Reserve{Grant: grant}},
		&command.SetMountHealth{Connection: "config/main"},
	} {
		if got := LevelOf(cmd); got != feature.Connections {
			t.Errorf("%T has level %d, want %d", cmd, got, feature.Connections)
		}
	}
}
