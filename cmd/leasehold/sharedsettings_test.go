package main

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestEverySettingSaysWhetherClusterAddCopiesIt(t *testing.T) {
	for _, s := range settings {
		if _, decided := sharingOf[s.key]; !decided {
			t.Errorf("%s needs a row in sharingOf", s.key)
		}
	}
	for key := range sharingOf {
		if _, exists := findSetting(key); !exists {
			t.Errorf("sharingOf has %s, which is not a setting", key)
		}
	}
}

// A setting in a block that nodeConfig has no place for would be dropped silently.
func TestEverySharedSettingReachesTheNewNodesFile(t *testing.T) {
	old := nodeFolder{config: defaultConfig()}
	for _, s := range settings {
		switch p := s.into(&old.config).(type) {
		case *string:
			*p = `a "b" \ ${c} %{d} $${e} <ü>`
		case *bool:
			*p = !*p
		case *int:
			*p++
		case *time.Duration:
			*p += time.Millisecond
		case *[]string:
			*p = []string{"a", "b"}
		default:
			t.Fatalf("%s is a %T", s.key, p)
		}
	}
	c := &newCluster{Name: "c", Dir: "/etc/c", Data: "/data"}
	c.Shared, _ = settingsOf([]nodeFolder{old}, nil)
	var text bytes.Buffer
	if err := c.writeConfig(&text, member{"n4", "n4"}); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "leasehold.hcl")
	if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	l := newLoader(defaultConfig())
	if _, err := l.loadFile(file); err != nil || len(l.faults) > 0 {
		t.Fatalf("%v %s in\n%s", err, strings.Join(l.faults, "\n"), &text)
	}
	for _, s := range settings {
		got, theirs := plainValue(&l.config, s), plainValue(&old.config, s)
		if want := sharingOf[s.key] != notCopied; reflect.DeepEqual(got, theirs) != want {
			t.Errorf("%s: got %v from a node with %v, want it copied: %v", s.key, got, theirs, want)
		}
	}
}

// A forgotten copy would go on holding the level after the operator has let it go.
func TestClusterAddDoesNotCopyAHoldOfTheFeatureLevel(t *testing.T) {
	holder := nodeFolder{config: defaultConfig()}
	holder.config.HoldFeatureLevel = true
	if copied, _ := settingsOf([]nodeFolder{holder}, nil); copied["hold_feature_level"] != nil {
		t.Errorf("got %v", copied)
	}
}
