package importer

import (
	"context"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// secretState are the fields of a secret's metadata that are not settings.
var secretState = []string{"versions", "current_version", "oldest_version", "created_time", "updated_time", "current_metadata_version",
	"created_by", "last_updated_by"}

// maxFilled is the number of dropped versions up to which a secret keeps the numbers of its versions. Each takes a write.
const maxFilled = 1000

// secret is a key of a kv engine of version 2. Its versions are written in order, so that they keep their numbers. One that the old
// server cannot show is written empty, and destroyed.
type secret struct {
	*tree
	key       string
	old, here values // the metadata
	offset    int    // a version's number at the old server, minus that here
}

// compareSecret is the copier of version 2. A secret whose copy was interrupted counts as new.
func (t *tree) compareSecret(ctx context.Context, key string) (Status, func() error, error) {
	old, here, err := t.both(ctx, "metadata/"+key)
	if old == nil || err != nil {
		return "", nil, err
	}
	s := &secret{tree: t, key: key, old: old, here: here}
	if oldest := old.number("oldest_version"); oldest > maxFilled {
		s.offset = oldest - 1
		s.remark(key, fmt.Sprintf("these secrets have more than %d dropped versions, so their versions are renumbered", maxFilled))
	}
	table := t.mount.fields("metadata/" + key)
	want, unknown := known(table, old)
	have, _ := known(table, here)
	s.remarkOnSettings(unknown)
	unfinished := s.unfinished()
	changed := differences(table, want, have, nil)
	status, versions, err := s.compareVersions(ctx)
	if err == nil && status != New && s.remarkOnDestroyed() {
		status = Differs
	}
	switch {
	case err != nil:
		return "", nil, err
	case unfinished:
		if status == Same {
			status = New
		}
	case changed != nil && here != nil:
		status = Differs
	case versions == nil:
		return status, nil, nil
	}
	if status == New && s.wouldGetAnEnd() {
		s.remark(key, "these secrets are older than their delete_version_after, so it deletes them only here; to keep them, clear it "+
			"at the old server before they are copied")
	}
	if !t.applied { // the write has the same checks
		err = s.checkLimits(ctx)
	}
	return status, func() error {
		settings := request(table, want, have)
		if unfinished || versions != nil && s.exceedsLimit() {
			return s.withRaisedLimit(ctx, settings, versions)
		}
		if changed != nil || here == nil && !old.has("current_version") {
			if err := t.put(ctx, "metadata/"+key, settings); err != nil {
				return err
			}
		}
		if versions == nil {
			return nil
		}
		return versions(ctx)
	}, err
}

func (s *secret) remarkOnSettings(unknown []string) {
	if unknown = slices.DeleteFunc(unknown, func(name string) bool { return slices.Contains(secretState, name) }); len(unknown) > 0 {
		s.remark(s.key, strings.Join(unknown, ", ")+" does not exist here, and is neither copied nor compared for these secrets")
	}
	if s.exceedsLimit() {
		s.remark(s.key, "these secrets have more versions than max_versions allows here; all are copied, but the next write drops the "+
			"oldest, unless you raise it")
	}
}

// wouldGetAnEnd reports whether the latest version was written before delete_version_after was set. The setting applies to the copy.
func (s *secret) wouldGetAnEnd() bool {
	latest := s.old.object("versions").object(strconv.Itoa(s.old.number("current_version")))
	limited := s.deleteAfter > 0 || s.deleteAfter == 0 && s.old.duration("delete_version_after") > 0
	return limited && latest != nil && !latest.has("deletion_time") && !latest.has("destroyed")
}

// compareVersions also returns how to write the versions; nil if there is nothing to write.
func (s *secret) compareVersions(ctx context.Context) (Status, func(context.Context) error, error) {
	last, reached := s.old.number("current_version"), s.here.number("current_version")
	switch {
	case s.here != nil && reached == 0 && last == 0:
		return Same, nil, nil
	case reached == 0:
		return New, s.copyVersions, nil
	}
	latestHere, err := s.version(ctx, s.to, s.here, reached)
	if err != nil {
		return "", nil, err
	}
	atSameNumber, err := s.version(ctx, s.from, s.old, min(reached+s.offset, last))
	if err != nil {
		return "", nil, err
	}
	filler := atSameNumber == nil && latestHere != nil && len(latestHere) == 0
	if follows := reached+s.offset <= last && (filler || reflect.DeepEqual(atSameNumber, latestHere)); follows {
		next := s.old.object("versions").object(strconv.Itoa(reached + s.offset + 1))
		switch {
		case reached+s.offset == last && !filler:
			status, err := s.compareHistory(ctx, last-1)
			return status, nil, err
		case next.time("created_time").After(s.here.time("updated_time")): // it has changed there since it was copied
			_, err := s.compareListed(ctx, reached+s.offset-1) // for its remark
			return Differs, s.copyVersions, err
		}
		return New, s.copyVersions, nil
	}
	latest, err := s.version(ctx, s.from, s.old, last)
	if err != nil {
		return "", nil, err
	}
	if reflect.DeepEqual(latest, latestHere) {
		status, err := s.compareHistory(ctx, last)
		return status, nil, err
	}
	if latest != nil {
		if reached+s.offset > last {
			s.remark(s.key, versionsOnlyHere)
		}
		_, err := s.compareListed(ctx, reached+s.offset) // for its remark: the write changes none of these
		return Differs, func(ctx context.Context) error { return s.putVersion(ctx, reached+1, latest) }, err
	}
	s.remark(s.versionName(reached), "the latest version of these secrets is deleted at the old server, so -overwrite deletes the latest "+
		`one here, even if it was written only here; "kv undelete" restores it`)
	return Differs, func(ctx context.Context) error {
		return s.put(ctx, "delete/"+s.key, values{"versions": []int{reached}})
	}, nil
}

func (s *secret) versionName(n int) string { return fmt.Sprintf("%s (version %d)", s.key, n) }

// remarkOnDestroyed names the versions that are destroyed only at the old server, and reports whether there are any.
func (s *secret) remarkOnDestroyed() (found bool) {
	for _, n := range versionNumbers(s.here) {
		old, here := s.old.object("versions").object(strconv.Itoa(n+s.offset)), s.here.object("versions").object(strconv.Itoa(n))
		if old.has("destroyed") && !here.has("destroyed") {
			s.remark(s.versionName(n), "these versions are destroyed at the old server, but can still be read or undeleted here, and an "+
				"import does not destroy them")
			found = true
		}
	}
	return found
}

// compareHistory compares the versions up to a number, and looks for further ones here.
func (s *secret) compareHistory(ctx context.Context, upTo int) (Status, error) {
	if status, err := s.compareListed(ctx, upTo); status != Same {
		return status, err
	}
	return s.compareUnlisted(ctx)
}

// compareListed compares the old server's versions up to a number with those of the same numbers here.
func (s *secret) compareListed(ctx context.Context, upTo int) (Status, error) {
	for _, n := range versionNumbers(s.old) {
		if n > upTo {
			break
		}
		old, err := s.version(ctx, s.from, s.old, n)
		if err != nil {
			return "", err
		}
		here, err := s.version(ctx, s.to, s.here, n-s.offset)
		if err != nil {
			return "", err
		}
		if !reflect.DeepEqual(old, here) {
			s.remark(s.key, "earlier versions of these secrets are missing or differ here, which -overwrite does not change; to copy "+
				`one again, remove it here with "kv metadata delete"`)
			return Differs, nil
		}
	}
	return Same, nil
}

const versionsOnlyHere = "these secrets have versions that only the new server has, and an import does not remove them"

// compareUnlisted looks for readable versions here that the old server does not list: it has dropped them, or never had them.
func (s *secret) compareUnlisted(ctx context.Context) (Status, error) {
	for _, n := range versionNumbers(s.here) {
		if s.old.object("versions").object(strconv.Itoa(n+s.offset)) != nil {
			continue
		}
		here, err := s.version(ctx, s.to, s.here, n)
		if err != nil {
			return "", err
		}
		if here != nil {
			s.remark(s.key, versionsOnlyHere)
			return Differs, nil
		}
	}
	return Same, nil
}

// version returns the value of a version; nil if it is deleted, destroyed or dropped.
func (s *secret) version(ctx context.Context, at *server, metadata values, n int) (values, error) {
	about := metadata.object("versions").object(strconv.Itoa(n))
	if about == nil || about.has("destroyed") {
		return nil, nil
	}
	answer, err := at.query(ctx, s.mount.path+"data/"+s.key, url.Values{"version": {strconv.Itoa(n)}})
	value := answer.object("data")
	if err == nil && value == nil && !about.has("deletion_time") {
		return nil, fmt.Errorf("%s lists version %d, but does not show it", at.name, n)
	}
	return value, err
}

func (s *secret) putVersion(ctx context.Context, n int, value values) error {
	return s.put(ctx, "data/"+s.key, versionBody(n, value))
}

func versionBody(n int, value values) values {
	return values{"data": value, "options": values{"cas": n - 1}}
}

// copyVersions writes the versions that are not here yet.
func (s *secret) copyVersions(ctx context.Context) error {
	reached := s.here.number("current_version")
	for n := max(reached, 1); n+s.offset <= s.old.number("current_version"); n++ {
		value, err := s.version(ctx, s.from, s.old, n+s.offset)
		switch {
		case err != nil:
		case value != nil && n > reached:
			err = s.putVersion(ctx, n, value)
		case value == nil:
			err = s.fill(ctx, n, n > reached)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fill puts a destroyed version in the place of one that cannot be read.
func (s *secret) fill(ctx context.Context, n int, missing bool) error {
	if about := s.old.object("versions").object(strconv.Itoa(n + s.offset)); about != nil && !about.has("destroyed") {
		s.remark(s.key, "deleted versions cannot be read, and are imported as destroyed")
	}
	if missing {
		if err := s.putVersion(ctx, n, values{}); err != nil {
			return err
		}
	} else if value, err := s.version(ctx, s.to, s.here, n); err != nil || value == nil || len(value) > 0 {
		return err // only an empty version is the rest of an interrupted fill
	}
	return s.put(ctx, "destroy/"+s.key, values{"versions": []int{n}})
}
