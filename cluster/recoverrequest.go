package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/durable"
	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/internal/textfile"
)

const (
	// requestFile is the file in the data directory that asks the node to recover at its next start. The request is a file because that
	// works both while the node is stopped and while it runs. In a pod, commands can be executed only while it runs.
	requestFile = "recover.json"
	// requestTTL is how long a request is valid. The limit keeps a forgotten request from splitting the cluster later.
	requestTTL = time.Hour
	// requestInterval is how often a running node looks for a request that it must refuse.
	requestInterval = time.Second
	// refusalWait is how long RequestRecovery waits for a refusal. It is enough for a running node to find the request and to ask the other
	// members.
	refusalWait = 2*requestInterval + recoveryCheckLimit
)

// recoveryRequest is the content of requestFile.
type recoveryRequest struct {
	Members []string  `json:"members"` // the IDs of the members that remain, sorted
	Time    time.Time `json:"time"`    // when the request was made
	// AfterStart is the ID of the node's last start before the request. Any later start voids the request, even one of a release that
	// ignores the file.
	AfterStart string `json:"after_start"`
	Begun      bool   `json:"begun,omitempty"`   // the node has accepted it; the data may have changed, so it must be completed
	Refused    string `json:"refused,omitempty"` // why the node has refused the request; empty if it has not
}

// RequestRecovery asks the node whose data is in dir to recover at its next start: to continue with these members only, or alone if none
// are given, and to put the state on hold. It returns the members, sorted. It waits a few seconds for a refusal by a running node, and
// returns the node's reason as the error.
func RequestRecovery(ctx context.Context, dir string, members []string, now time.Time) ([]string, error) {
	id, found, err := disk.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	if !found || id.Status == disk.StatusEmpty {
		return nil, fmt.Errorf("%s has no data of a cluster that this release knows of: "+
			"run the command on a node that has kept its data, and has been started with this release", dir)
	}

	if len(members) == 0 {
		members = []string{id.Node}
	}
	members = slices.Compact(slices.Sorted(slices.Values(members)))
	if !slices.Contains(members, id.Node) {
		return nil, fmt.Errorf("this node, %s, is not among the named ones: name all remaining nodes", id.Node)
	}

	// At a start, peersFile would take precedence over the request.
	if _, err := os.Stat(filepath.Join(dir, peersFile)); err == nil {
		return nil, fmt.Errorf("%s asks for a recovery already: remove it first", filepath.Join(dir, peersFile))
	}

	// A recovery that has begun must be completed as it was requested. Any other request is replaced, even a damaged one.
	if old, _ := readRequest(dir); old.pendingFor(id) && old.Begun {
		if !slices.Equal(old.Members, members) {
			return nil, fmt.Errorf("a recovery with %s was interrupted: start the node to complete it", strings.Join(old.Members, ", "))
		}
		return members, nil
	}

	request := recoveryRequest{Members: members, Time: now, AfterStart: id.StartID}
	if err := request.save(dir); err != nil {
		return nil, err
	}
	return members, awaitRefusal(ctx, dir)
}

// awaitRefusal gives a running node the time to refuse the request, and returns its reason. If ctx ends first, it withdraws the request.
func awaitRefusal(ctx context.Context, dir string) error {
	for range refusalWait / askedPause {
		sleep.For(ctx, askedPause)

		switch r, err := readRequest(dir); {
		// If the file is gone or marked as begun, there is no refusal left to wait for.
		case err != nil || r == nil || r.Begun:
			return err
		case r.Refused != "":
			return errors.New(r.Refused)
		case ctx.Err() != nil:
			return errors.Join(ctx.Err(), os.Remove(filepath.Join(dir, requestFile)))
		}
	}
	return nil
}

// readRequest reads requestFile in a data directory. It returns nil if there is no request.
func readRequest(dir string) (*recoveryRequest, error) {
	path := filepath.Join(dir, requestFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	r := new(recoveryRequest)
	if err == nil {
		err = json.Unmarshal(text, r)
	}
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w: remove it, and request the recovery again", path, err)
	}
	return r, nil
}

// pendingFor reports whether there is a request that was not refused, and the node has not started since it was made. r may be nil.
func (r *recoveryRequest) pendingFor(id disk.Identity) bool {
	return r != nil && r.Refused == "" && r.AfterStart == id.StartID
}

// save writes the request to requestFile in a data directory, so that it survives a power cut.
func (r *recoveryRequest) save(dir string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}

	if err := textfile.Put(filepath.Join(dir, requestFile), text); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}
