package faults

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// disk is a node's own file system: ext4 on a loop device over a sparse file.
type disk struct {
	dir string // directory of the image and its mount point
}

// newDisk creates a file system of size bytes in dir. It does not mount it.
func newDisk(dir string, size int64) (*disk, error) {
	d := &disk{dir}
	if err := os.MkdirAll(d.root(), 0o755); err != nil {
		return nil, err
	}

	f, err := os.Create(d.image())
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Truncate(size), f.Close()); err != nil {
		return nil, err
	}

	// Reserve no blocks for root, since the nodes run as root.
	return d, run("mkfs.ext4", "-q", "-m", "0", "-O", "^resize_inode", d.image())
}

func (d *disk) image() string  { return filepath.Join(d.dir, "image") }
func (d *disk) root() string   { return filepath.Join(d.dir, "fs") }
func (d *disk) data() string   { return filepath.Join(d.root(), "data") }
func (d *disk) filler() string { return filepath.Join(d.root(), "filler") }

func (d *disk) mount() error { return run("mount", "-o", "loop", d.image(), d.root()) }

// unmount unmounts the file system. It retries for a few seconds, because the kernel closes the files of a process shortly after the
// process has disappeared.
func (d *disk) unmount() error {
	for end := time.Now().Add(5 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		if err := run("umount", d.root()); err == nil || time.Now().After(end) {
			return err
		}
	}
}

// freeze blocks every write and sync until thaw, like a disk that no longer responds.
func (d *disk) freeze() error { return run("fsfreeze", "--freeze", d.root()) }
func (d *disk) thaw() error   { return run("fsfreeze", "--unfreeze", d.root()) }

// fill creates a file that takes up all free blocks. The node can still write to the blocks that its files have.
func (d *disk) fill() error {
	f, err := os.OpenFile(d.filler(), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()

	// Allocate in large pieces first, and halve the size each time that a piece no longer fits.
	var at int64
	for size := int64(256 << 20); size >= 1024; {
		switch err := syscall.Fallocate(int(f.Fd()), 0, at, size); {
		case err == nil:
			at += size
		case errors.Is(err, syscall.ENOSPC):
			size /= 2
		// Only an interrupted call is repeated with the same size.
		case !errors.Is(err, syscall.EINTR):
			return errors.Join(fmt.Errorf("fill %s: %w", d.root(), err), os.Remove(d.filler()))
		}
	}
	return nil
}

// empty frees the space that fill has taken.
func (d *disk) empty() error {
	if err := os.Remove(d.filler()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// diskFaults returns the faults of full disks and power cuts.
func diskFaults(p *Processes, c Cluster) []Fault {
	full := func(ctx context.Context, node int) (func() error, error) { return p.fill(c, node) }
	cut := func(ctx context.Context, node int) (func() error, error) { return p.powerCut(ctx, c, node) }
	const short, long = 2 * time.Second, 10 * time.Second
	return []Fault{
		// The journal is allocated in advance and the log's database file has free pages, so a leader may continue for a while.
		{Name: "full disk of the leader", Aim: Leader, Keeps: true, Strike: full, Least: short, Most: long},
		{Name: "full disk of a follower", Aim: Follower, Strike: full, Least: short, Most: long},
		{Name: "full disks of all", Aim: All, Keeps: true, Strike: full, Least: short, Most: long},
		{Name: "power cut of the leader", Aim: Leader, Strike: cut, Least: short, Most: long},
		{Name: "power cut of a follower", Aim: Follower, Strike: cut, Least: short, Most: long},
		{Name: "power cut of all", Aim: All, Strike: cut, Least: 0, Most: short},
	}
}

// struck returns the nodes that a fault strikes: all of them for 0.
func (p *Processes) struck(node int) []int {
	if node == 0 {
		return p.net.all()
	}
	return []int{node}
}

// fill fills the disks of the struck nodes. The heal function frees the space and starts the nodes that exited because their disk
// was full.
func (p *Processes) fill(c Cluster, node int) (func() error, error) {
	heal := func() (err error) {
		for _, n := range p.struck(node) {
			err = errors.Join(err, p.disks[n-1].empty())
		}
		for _, n := range p.struck(node) {
			err = errors.Join(err, startAgain(c, n))
		}
		return err
	}

	for _, n := range p.struck(node) {
		if err := p.disks[n-1].fill(); err != nil {
			return nil, errors.Join(err, heal())
		}
	}
	return heal, nil
}

// startLimit is how long a heal function waits for a node to start.
const startLimit = time.Minute

// startAgain makes sure that a node runs. After a fault, a process may be about to exit. So startAgain waits until the node
// either responds or has exited, and in the second case starts it.
func startAgain(c Cluster, node int) error {
	ctx, cancel := context.WithTimeout(context.Background(), startLimit)
	defer cancel()

	for c.Pid(node) != 0 {
		if responds(ctx, c.API(node)) {
			return nil
		}
		if sleep.For(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("node %d neither answers nor ends within %v", node, startLimit)
		}
	}
	return c.Start(ctx, node)
}

// responds reports whether the node's API responds at all.
func responds(ctx context.Context, api string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, api+"/v1/sys/health", nil)
	if err != nil {
		return false
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return true
}

// powerCut cuts the power of the struck nodes at the same moment: their processes are frozen, their disks are copied, and they are killed.
// The heal function starts them with the copies.
func (p *Processes) powerCut(ctx context.Context, c Cluster, node int) (func() error, error) {
	var down []int
	heal := func() (err error) {
		for _, n := range down {
			err = errors.Join(err, startAgain(c, n))
		}
		return err
	}

	// After an error, the nodes that are still frozen are resumed.
	wake := func(err error) (func() error, error) {
		for _, n := range p.struck(node) {
			if pid := c.Pid(n); pid != 0 {
				err = errors.Join(err, syscall.Kill(pid, syscall.SIGCONT))
			}
		}
		return nil, errors.Join(err, heal())
	}

	for _, n := range p.struck(node) {
		if err := freeze(ctx, c.Pid(n)); err != nil {
			return wake(fmt.Errorf("power cut of node %d: %w", n, err))
		}
	}

	// The copy lacks what a node has written without a sync, unless the kernel has already written that back.
	for _, n := range p.struck(node) {
		if err := run("cp", "--sparse=always", p.disks[n-1].image(), p.disks[n-1].image()+".cut"); err != nil {
			return wake(err)
		}
	}

	// Unmounting writes the unsynced data to the original image, which is then replaced by the copy.
	for _, n := range p.struck(node) {
		if err := c.Kill(ctx, n); err != nil {
			return wake(err)
		}
		d := p.disks[n-1]
		if err := errors.Join(d.unmount(), os.Rename(d.image()+".cut", d.image()), d.mount()); err != nil {
			return wake(err)
		}
		down = append(down, n)
	}
	return heal, nil
}

// freeze stops a process and waits until all its threads have stopped, so that none is in a system call that could still succeed.
func freeze(ctx context.Context, pid int) error {
	if pid == 0 {
		return errors.New("the node does not run")
	}
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}

	for {
		// A thread's state follows the program's name, which is in parentheses. T means stopped.
		moving := 0
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		for _, f := range files {
			text, err := os.ReadFile(f)
			if err != nil {
				continue
			}
			_, rest, _ := strings.Cut(string(text), ") ")
			if !strings.HasPrefix(rest, "T") {
				moving++
			}
		}

		if moving == 0 && len(files) > 0 {
			return nil
		}
		if err := sleep.For(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("process %d does not stop: %w", pid, err)
		}
	}
}

// mountsBelow lists the mount points that begin with prefix, the latest first.
func mountsBelow(prefix string) ([]string, error) {
	text, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return nil, err
	}
	var found []string
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 1 && strings.HasPrefix(f[1], prefix) {
			found = append([]string{f[1]}, found...)
		}
	}
	return found, nil
}

// unmountBelow unmounts the file systems whose mount points begin with prefix.
func unmountBelow(prefix string) error {
	mounts, err := mountsBelow(prefix)
	for _, at := range mounts {
		err = errors.Join(err, run("umount", at))
	}
	return err
}

// thawBelow thaws the frozen file systems whose mount points begin with prefix. The command fails for the others, so its errors
// are ignored.
func thawBelow(prefix string) error {
	mounts, err := mountsBelow(prefix)
	for _, at := range mounts {
		_ = run("fsfreeze", "--unfreeze", at)
	}
	return err
}

// run runs a program, and includes its output in the error if it fails.
func run(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}
