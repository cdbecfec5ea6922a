package composekeys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leasehold/leasehold/internal/durable"
)

const (
	dirName = ".compose"

	// containerGroup is the group that the nodes and PostgreSQL run as.
	containerGroup = 65532
)

// The modes of files, by who may read them.
const (
	ownerOnly  fs.FileMode = 0o600
	containers fs.FileMode = 0o440 // the owner, and the containers through containerGroup
	everyone   fs.FileMode = 0o444
)

// directory is the locked directory .compose. Names are relative to it.
type directory struct {
	root     *os.File // the directory itself, which holds the lock until it is closed
	uid, gid int      // the user and the group that own the clone
	created  []string // the names of the files that this run has published
}

// openDirectory creates the directory .compose of a clone if it is missing, and waits for its lock.
func openDirectory(clone string) (*directory, error) {
	// The clone's owner is taken from docker-compose.yml and not from .compose, because Docker creates a missing .compose as root.
	info, err := os.Stat(filepath.Join(clone, "docker-compose.yml"))
	if err != nil {
		return nil, fmt.Errorf("find the owner of the clone: %w", err)
	}
	d := &directory{}
	d.uid, d.gid = owner(info)

	path := filepath.Join(clone, dirName)
	if err := d.mkdirAt(path); err != nil {
		return nil, err
	}

	if d.root, err = os.Open(path); err != nil {
		return nil, err
	}
	lock(d.root)
	return d, nil
}

// close releases the lock.
func (d *directory) close() { d.root.Close() }

func (d *directory) path(name string) string { return filepath.Join(d.root.Name(), name) }

// shown returns the path of a file as the user knows it, which is not its path in a container.
func shown(name string) string { return filepath.Join(dirName, name) }

// mkdir creates a directory for a container to mount. While it is empty it gets a mode that lets the container in, whatever the umask.
func (d *directory) mkdir(name string) error {
	if err := d.mkdirAt(d.path(name)); err != nil {
		return err
	}

	// A directory that has files already keeps its mode.
	if entries, err := os.ReadDir(d.path(name)); err != nil || len(entries) > 0 {
		return err
	}
	return os.Chmod(d.path(name), 0o755)
}

// mkdirAt creates a directory unless it exists, and gives it to the clone's owner if it belongs to root.
func (d *directory) mkdirAt(path string) error {
	if err := os.Mkdir(path, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	info, err := os.Lstat(path)
	if err != nil {
		return err
	}

	// The error is ignored, because only root may change the owner, and some file systems have no owners.
	if uid, _ := owner(info); uid == 0 {
		_ = os.Lchown(path, d.uid, d.gid)
	}
	return nil
}

// has reports whether a file exists; an empty one is an error. It removes an empty directory in the file's place, which Docker creates for
// a mount whose source is missing.
func (d *directory) has(name string) (bool, error) {
	info, err := os.Lstat(d.path(name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case info.IsDir():
		if err := os.Remove(d.path(name)); err != nil {
			return false, fmt.Errorf("%s is a directory, and must be a file: delete it (%w)", shown(name), errors.Unwrap(err))
		}
		return false, nil
	case info.Size() == 0:
		return false, fmt.Errorf("%s is empty: restore it, or delete it to get a new one", shown(name))
	}
	return true, nil
}

// create writes a file unless it exists.
func (d *directory) create(name string, mode fs.FileMode, text []byte) error {
	if found, err := d.has(name); found || err != nil {
		return err
	}

	if err := d.stage(name, mode, text); err != nil {
		return err
	}
	return d.publish(name)
}

// createPair writes a certificate and its key unless the certificate exists. The certificate is staged before the key is
// published, so a run that was interrupted between the two can be finished.
func (d *directory) createPair(name string, keyMode fs.FileMode, generate func() (certPEM, keyPEM []byte, err error)) error {
	certName, keyName := name+".pem", name+"-key.pem"
	if found, err := d.has(certName); found || err != nil {
		return err
	}

	// A key without a certificate is from an interrupted run if the certificate is staged. Otherwise the certificate was lost, and the key
	// must not be replaced.
	hasKey, err := d.has(keyName)
	if err != nil {
		return err
	}
	if hasKey {
		if _, err := os.Lstat(d.staged(certName)); err != nil {
			return fmt.Errorf("%s is missing: restore it, or delete %s to get a new pair", shown(certName), shown(keyName))
		}
		return d.publish(certName)
	}

	certPEM, keyPEM, err := generate()
	if err != nil {
		return err
	}

	if err := d.stage(certName, everyone, certPEM); err != nil {
		return err
	}
	if err := d.create(keyName, keyMode, keyPEM); err != nil {
		return err
	}
	return d.publish(certName)
}

// staged returns the path of a file until it is published.
func (d *directory) staged(name string) string { return d.path(name) + ".unfinished" }

// stage writes a file under its temporary name, with its final owner and mode, and syncs it.
func (d *directory) stage(name string, mode fs.FileMode, text []byte) error {
	// An interrupted run may have left one.
	if err := os.Remove(d.staged(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	f, err := os.OpenFile(d.staged(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, ownerOnly)
	if err != nil {
		return err
	}

	_, err = f.Write(text)
	return errors.Join(err, d.setAccess(f, mode), f.Sync(), f.Close())
}

// setAccess gives a file to the owner of the clone and sets its mode. A file for the containers also gets their group.
func (d *directory) setAccess(f *os.File, mode fs.FileMode) error {
	// The error is ignored, because only root may change the owner, and some file systems have no owners.
	_ = f.Chown(d.uid, d.gid)

	if mode != containers || f.Chown(-1, containerGroup) == nil {
		return f.Chmod(mode)
	}

	// An ordinary user cannot give a file to the containers' group. The file is then readable for everyone, and .compose itself keeps other
	// users out. That does not hinder the containers: they mount what is in it, and do not pass through it.
	if err := d.root.Chmod(0o700); err != nil {
		return err
	}
	return f.Chmod(everyone)
}

// publish gives a staged file its name, and syncs the directory. It fails if a file of that name exists.
func (d *directory) publish(name string) error {
	staged, path := d.staged(name), d.path(name)

	// Docker creates a directory in the file's place whenever it restarts a node that lacks the file. d.has removes it.
	if found, err := d.has(name); err != nil {
		return err
	} else if found {
		return fmt.Errorf("%s: %w", shown(name), fs.ErrExist)
	}

	// Unlike a rename, a link fails if the name exists. The rename is for file systems without hard links.
	err := os.Link(staged, path)
	if err == nil {
		err = os.Remove(staged)
	} else if !errors.Is(err, fs.ErrExist) {
		err = os.Rename(staged, path)
	}
	if err != nil {
		return err
	}
	d.created = append(d.created, name)

	return durable.SyncDir(filepath.Dir(path))
}
