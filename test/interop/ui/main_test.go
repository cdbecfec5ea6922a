//go:build system || manual

package ui

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/leasehold/leasehold/test/harness"
)

// measureVar holds the addresses of a running cluster for TestMeasure. If it is set, no nodes are started.
const measureVar = "LEASEHOLD_UI_MEASURE"

var (
	cluster *harness.Cluster // nil if a running cluster is measured
	browser context.Context  // the one Chromium, in which all tabs are opened
)

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	program, err := chromium()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}

	if os.Getenv(measureVar) == "" {
		if cluster, err = harness.StartPrepared(3, "84", steady); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer cluster.Wipe()
	}

	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.WindowSize(1280, 800),
		chromedp.Flag("lang", "en-US"), chromedp.Flag("font-render-hinting", "none"), chromedp.Flag("force-color-profile", "srgb"))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium refuses to run with its sandbox as root
	}
	allocator, end := chromedp.NewExecAllocator(context.Background(), options...)
	defer end()

	var stop context.CancelFunc
	browser, stop = chromedp.NewContext(allocator)
	defer stop()
	if err := chromedp.Do(browser); err != nil {
		fmt.Fprintf(os.Stderr, "%s does not start: %v\n", program, err)
		return 1
	}

	code := m.Run()
	if code != 0 && cluster != nil {
		fmt.Fprintln(os.Stderr, cluster.Logs(15))
	}
	return code
}

// steady keeps a stall from causing an election, whose failed requests the tests would take for faults of the page. Requests wait for
// a leader no longer than by default, since some tests look at the page of a cluster that has none.
func steady(string) ([]string, error) {
	return slices.DeleteFunc(harness.Steady(), func(v string) bool { return strings.Contains(v, "FORWARD_HOLD") }), nil
}

// chromium returns the path of the browser's own binary. Debian's command is a script that reads the current user's settings,
// which must not affect the tests.
func chromium() (string, error) {
	for _, name := range []string{"/usr/lib/chromium/chromium", "chromium", "chromium-browser"} {
		if path, err := exec.LookPath(name); err == nil {
			return filepath.Clean(path), nil
		}
	}
	return "", fmt.Errorf("chromium is missing: run scripts/deps.sh")
}
