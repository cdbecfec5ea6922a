package main

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/leasehold/leasehold/test/harness"
)

func TestASmallContainerIsWarnedOf(t *testing.T) {
	for limit, want := range map[uint64]bool{64 << 20: true, 128 << 20: false} {
		var log strings.Builder
		logMemoryLimit(slog.New(slog.NewTextHandler(&log, nil)), limit, "cgroup")
		if got := strings.Contains(log.String(), "too small"); got != want {
			t.Errorf("%d MiB: got %q, want a warning: %t", limit>>20, log.String(), want)
		}
	}
}

func TestLowestMemoryLimitCounts(t *testing.T) {
	unlimited := func() (uint64, error) { return 0, memlimit.ErrNoLimit }
	for _, c := range []struct {
		setting uint64
		cgroup  memlimit.Provider
		want    string
	}{
		{1, memlimit.Limit(2), "1 memory_limit"}, {3, memlimit.Limit(2), "2 cgroup"}, {0, memlimit.Limit(2), "2 cgroup"},
		{0, unlimited, "8 machine"}, {0, memlimit.Limit(16), "8 machine"},
	} {
		if limit, source := lowestLimit(c.setting, c.cgroup, memlimit.Limit(8)); fmt.Sprint(limit, " ", source) != c.want {
			t.Errorf("setting %d: got %d %s, want %s", c.setting, limit, source, c.want)
		}
	}
}

// fullMemory is a scenario of TestEverySeriesOfAnAlertOccurs. A server fills its memory, refuses, and recovers.
func fullMemory(t *testing.T, w *seriesWatch) {
	args, _ := single(t, key(1))
	s := watchServer(t, w, http.DefaultClient, append(args, "-memory-limit=64MiB")...)
	w.await("leasehold_memory_limit_bytes", equal(64<<20))

	s.must("POST", "sys/mounts/kv", `{"type":"kv"}`)
	value, scrape, stored := `{"k":"`+strings.Repeat("x", 250<<10)+`"}`, w.scrape, 0
	w.scrape = func() string {
		for ; stored < 256; stored++ {
			if status, text := s.try("POST", fmt.Sprint("kv/", stored), value); status != http.StatusNoContent {
				if status != http.StatusServiceUnavailable {
					t.Fatalf("got %d %s, want 503", status, text)
				}
				return scrape()
			}
		}
		t.Fatal("the server has stored more than its limit")
		return ""
	}
	w.await("leasehold_memory_full", equal(1))
	w.await("leasehold_memory_used_bytes", above(0.8*(64<<20)))
	w.await("leasehold_problem", equal(1), `kind="memory_low"`)

	status, text := s.try("POST", "sys/storage/raft/snapshot", s.must("GET", "sys/storage/raft/snapshot", ""))
	if status != http.StatusRequestEntityTooLarge {
		t.Errorf("a restore without room for a second state: got %d %s, want 413", status, text)
	}
	if !strings.Contains(text, "has too little memory") {
		t.Errorf("a restore without room for a second state: got %s, want that the node has too little memory", text)
	}

	s.must("DELETE", "sys/mounts/kv", "")
	harness.Eventually(t, "growth to be taken again", func() bool {
		status, _ := s.try("POST", "auth/token/create", "")
		return status == http.StatusOK
	})
}
