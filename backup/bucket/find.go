package bucket

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backup"
)

// readersAtOnce is how many headers Describe reads at the same time.
const readersAtOnce = 8

// Backup is an object with its header, which has not been authenticated.
type Backup struct {
	Entry
	Header backup.Header
	Err    error // why the header could not be read
}

// Describe reads the headers of objects, and returns them in the order of entries. The error of each is in its Err.
func (b *Bucket) Describe(ctx context.Context, entries []Entry) []Backup {
	all := make([]Backup, len(entries))
	var readers errgroup.Group
	readers.SetLimit(readersAtOnce)
	for i, e := range entries {
		readers.Go(func() error {
			o, err := b.Header(ctx, e)
			if all[i] = (Backup{Entry: e, Err: err}); err == nil {
				all[i].Header = o.Header
			}
			return nil
		})
	}

	// The readers record their errors in the result, and return none.
	_ = readers.Wait()
	return all
}

// Newest returns the newest backup of a cluster, given as for backup.Header.Of. It never guesses: it fails if several clusters match, as a
// lost cluster and its restored copy do by name and by ID. It also fails if the newest object of a cluster that might match is unreadable.
func (b *Bucket) Newest(ctx context.Context, cluster string) (Backup, error) {
	entries, err := b.List(ctx, b.Folder())
	if err != nil {
		return Backup{}, err
	}

	// An unreadable backup stays among the matches, because it might be of the cluster.
	all := b.newestOfEach(ctx, entries)
	matching := slices.DeleteFunc(slices.Clone(all), func(one Backup) bool { return !one.Header.Of(cluster) && one.Err == nil })

	// A storage ID singles out one cluster, whatever else matches. For an unreadable backup, its folder shows the storage ID.
	hasStorageID := func(one Backup) bool {
		return (one.Err == nil && one.Header.StorageID == cluster) || (one.Err != nil && one.Folder() == b.FolderOf(cluster))
	}
	if i := slices.IndexFunc(all, hasStorageID); i >= 0 && cluster != "" {
		// The exception is a cluster's first site. Its storage ID is also the cluster's ID, which the sites that were restored from it
		// keep. So the choice stays ambiguous if a newer backup has that ID, or is unreadable and might have it.
		firstSite := all[i].Header.ClusterID == cluster
		successor := func(one Backup) bool {
			return one.Taken.After(all[i].Taken) && (one.Header.ClusterID == cluster || (firstSite && one.Err != nil))
		}
		if !slices.ContainsFunc(all, successor) {
			matching = all[i : i+1]
		}
	}

	switch {
	case len(all) == 0:
		return Backup{}, fmt.Errorf("there is no backup in %s", b.Address(b.Folder()))
	case len(matching) == 0:
		return Backup{}, fmt.Errorf("there is no backup of the cluster %q in %s, only of:%s", cluster, b.Address(b.Folder()), b.clusters(all))
	case len(matching) > 1:
		return Backup{}, fmt.Errorf("%w:%s", backup.ErrSeveralClusters, b.clusters(matching))
	case matching[0].Err != nil:
		return Backup{}, fmt.Errorf("the newest backup, %s: %w", b.Address(matching[0].Key), matching[0].Err)
	}
	return matching[0], nil
}

// newestOfEach returns the newest backup for each storage ID, and the unreadable objects that it has come across. A cluster writes to a
// folder of its own, so one header for each folder is usually enough. But people also copy backups to other folders.
func (b *Bucket) newestOfEach(ctx context.Context, entries []Entry) (all []Backup) {
	byFolder := make(map[string][]Entry)
	for _, e := range entries {
		byFolder[e.Folder()] = append(byFolder[e.Folder()], e)
	}

	for _, folder := range slices.Sorted(maps.Keys(byFolder)) {
		in := byFolder[folder]
		found := b.Describe(ctx, in[len(in)-1:])

		// If the newest backup is not in its cluster's own folder, the folder may hold those of several clusters.
		if found[0].Err == nil && path.Base(folder) != found[0].Header.StorageID {
			found = b.Describe(ctx, in)
		}

		for _, one := range found {
			i := slices.IndexFunc(all, func(o Backup) bool { return o.Err == nil && o.Header.StorageID == one.Header.StorageID })
			if i < 0 || one.Err != nil {
				all = append(all, one)
			} else if one.Taken.After(all[i].Taken) {
				all[i] = one
			}
		}
	}
	return all
}

// clusters lists backups for an error message, one on each line.
func (b *Bucket) clusters(newest []Backup) string {
	var text strings.Builder
	for _, one := range newest {
		if one.Err != nil {
			fmt.Fprintf(&text, "\n  %q, which cannot be read", b.Address(one.Key))
			continue
		}
		fmt.Fprintf(&text, "\n  storage ID %q: %q, until %s", one.Header.StorageID, one.Header.ClusterName, one.Taken.Format(time.RFC3339))
	}
	return text.String()
}
