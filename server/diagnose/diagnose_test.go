package diagnose_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/server/diagnose"
)

const bucket = "storage.snapshot_upload.aws_s3_bucket"

type facts struct {
	diagnose.Facts
	backup diagnose.Backup // what n1 finds
}

// sound returns three healthy members with an upload that KMS opens.
func sound() *facts {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	f := &facts{
		Facts: diagnose.Facts{Now: now, SealKey: "0a", Starts: map[string]diagnose.Start{}},
		backup: diagnose.Backup{Address: "s3://b/x", Time: now.Add(-time.Hour), Every: time.Hour, Uploaded: true, SealKey: "0a",
			Copies: []diagnose.Copy{{Source: "awskms"}}},
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		f.Members = append(f.Members, client.HANode{NodeID: id, Role: "voter", ActiveNode: id == "n2",
			Health: &client.NodeHealth{Healthy: true, Votes: true, Settings: map[string]string{bucket: "b"}}})
	}
	return f
}

// judge returns the three answers, and the findings that need an operator.
func (f *facts) judge(t *testing.T) (answers, found string) {
	f.Backups = map[string]diagnose.Backup{"n1": f.backup}
	d := diagnose.Judge(f.Facts)
	for _, one := range slices.Concat(d.NodeLoss.Findings, d.Restart.Findings, d.Recovery.Findings, d.Other) {
		if one.Remedy == "" {
			t.Errorf("%+v has no remedy", one)
		}
		if one.Level != client.FindingUnchecked {
			found += one.Detail + "\n"
		}
	}
	return d.NodeLoss.Answer + " " + d.Restart.Answer + " " + d.Recovery.Answer, found
}

var situations = []struct {
	name, answers, finding string
	change                 func(*facts)
}{
	{"all is well", "yes yes yes", "", func(*facts) {}},
	{"a member is down", "no yes yes", "2 of 3 voters", func(f *facts) { f.Members[2].Health = nil }},
	{"a member catches up", "no yes yes", "not a healthy voter", func(f *facts) { f.Members[2].Health.Votes = false }},
	{"two voters were never removed", "no yes yes", "3 of 5 voters", func(f *facts) {
		f.Members = append(f.Members, client.HANode{NodeID: "n4", Role: "voter"}, client.HANode{NodeID: "n5", Role: "voter"})
	}},
	{"a non-voter is down", "yes yes yes", "does not respond", func(f *facts) {
		f.Members = append(f.Members, client.HANode{NodeID: "n4", Role: "non-voter"})
	}},
	{"one follower cannot connect to the other", "no yes yes", "without n2, too few", func(f *facts) {
		f.Members[0].Health.Unreachable = []string{"n3"}
	}},
	{"a voter cannot connect to a non-voter", "yes yes yes", "does not respond", func(f *facts) {
		f.Members = append(f.Members, client.HANode{NodeID: "n4", Role: "non-voter"})
		f.Members[0].Health.Unreachable = []string{"n4"}
	}},
	{"five voters can spare a link", "yes yes yes", "", func(f *facts) {
		for _, id := range []string{"n4", "n5"} {
			added := f.Members[2]
			added.NodeID, added.Health = id, new(*added.Health)
			f.Members, f.Starts[id] = append(f.Members, added), f.Starts["n3"]
		}
		f.Members[0].Health.Unreachable = []string{"n3"}
	}},
	{"nobody leads", "no yes yes", "no leader", func(f *facts) { f.Members[1].ActiveNode = false }},
	{"a member does not upload", "yes yes yes", "not set on n3", func(f *facts) { f.Members[2].Health.Settings[bucket] = "" }},
	{"a member runs an earlier release", "yes unknown yes", "earlier", func(f *facts) { f.Starts["n3"] = diagnose.Start{Unknown: "earlier"} }},
	{"a setting awaits a restart", "yes yes yes", "ui", func(f *facts) { f.Starts["n3"] = diagnose.Start{Changed: []string{"ui"}} }},
	{"an address awaits a restart", "yes unknown yes", "listener.address", func(f *facts) {
		f.Starts["n3"] = diagnose.Start{Changed: []string{"listener.address"}}
	}},
	{"a CA on disk is not trusted", "yes no yes", "n2 lacks the CA of n1", func(f *facts) {
		f.Starts["n1"] = diagnose.Start{Certificates: health.Certificates{Trusted: []string{"old", "new"}, Issuers: []string{"new"}}}
		f.Starts["n2"] = diagnose.Start{Certificates: health.Certificates{Trusted: []string{"old"}, Issuers: []string{"old"}}}
	}},
	{"there is no backup", "yes yes no", "no backup", func(f *facts) { f.backup = diagnose.Backup{} }},
	{"a client saves the backups", "yes yes unknown", "went to a client", func(f *facts) {
		f.backup, f.Members[0].Health.LastBackup = diagnose.Backup{}, f.Now
	}},
	{"the bucket refuses", "yes yes no", "denied", func(f *facts) { f.backup = diagnose.Backup{Fault: "denied"} }},
	{"the bucket hangs", "yes yes unknown", "in time", func(f *facts) { f.backup = diagnose.Backup{Unknown: "not in time"} }},
	{"the backup is damaged", "yes yes no", "checksum", func(f *facts) { f.backup.Fault = "checksum" }},
	{"the backup is old", "yes yes no", "have stopped", func(f *facts) { f.Now = f.Now.Add(2 * time.Hour) }},
	{"the backup has an earlier key", "yes yes yes", "earlier seal key 0a", func(f *facts) { f.SealKey = "0b" }},
	{"the only source is lost", "yes yes no", "no source opens", func(f *facts) { f.backup.Copies[0].Fault = "deleted" }},
	{"any member's key file is enough", "yes yes yes", "", func(f *facts) {
		f.backup.Copies, f.Starts["n3"] = nil, diagnose.Start{KeyFile: []string{"0a"}}
	}},
	{"a member that is down may have the backups", "no yes unknown", "that respond", func(f *facts) {
		f.backup, f.Members[2].Health = diagnose.Backup{}, nil
	}},
	{"the only member that uploads is down", "no yes unknown", "uploads were not checked", func(f *facts) {
		f.MayUpload, f.backup.Uploaded, f.Members[2].Health = true, false, nil
	}},
	{"the state is held", "yes yes yes", "is held", func(f *facts) { f.Held = true }},
	{"the cluster is a drill", "yes yes no", "is a drill", func(f *facts) { f.Drill = true }},
	{"the seal key is being replaced", "yes yes yes", "not finished", func(f *facts) { f.SealKeyChanges = true }},
	{"only the offline key is left", "yes yes unknown", "only the offline", func(f *facts) { f.backup.Copies[0].Offline = true }},
	{"a former offline key opens the backup", "yes yes yes", "no longer configured", func(f *facts) {
		f.backup.Copies = append(f.backup.Copies, diagnose.Copy{Source: "age", Offline: true, Removed: true})
	}},
	{"a new source is not in the backup", "yes yes yes", "no key for transit", func(f *facts) { f.backup.Lacks = []string{"transit"} }},
}

func TestAnswers(t *testing.T) {
	for _, s := range situations {
		f := sound()
		s.change(f)
		answers, found := f.judge(t)
		if answers != s.answers {
			t.Errorf("%s: got the answers %q, want %q", s.name, answers, s.answers)
		}
		if !strings.Contains(found, s.finding) {
			t.Errorf("%s: got the findings %q, want %q among them", s.name, found, s.finding)
		}
		if s.finding == "" && found != "" {
			t.Errorf("%s: got the findings %q, want none", s.name, found)
		}
	}
}

func TestEveryProblemIsAFinding(t *testing.T) {
	for _, kind := range health.Kinds() {
		f := sound()
		f.Members[0].Health.Problems = []client.Problem{{Kind: string(kind), Summary: kind.Summary()}}
		if _, found := f.judge(t); !strings.Contains(found, string(kind)) && kind != health.SettingsDiffer {
			t.Errorf("%s: got %q", kind, found)
		}
	}
}

func TestBackupReaders(t *testing.T) {
	for buckets, want := range map[[3]string]string{
		{"b", "b", "b"}: "n2", {"", "", "b"}: "n3", {"a", "b", "b"}: "n1 n2", {"", "", ""}: "n1 n2 n3",
	} {
		f := sound()
		for i, name := range buckets {
			f.Members[i].Health.Settings[bucket] = name
		}
		if got := strings.Join(diagnose.BackupReaders(f.Members), " "); got != want {
			t.Errorf("%q: got %s, want %s", buckets, got, want)
		}
	}
}

func TestADefectOfAMountNeedsAnOperator(t *testing.T) {
	f := sound()
	f.Defects = []diagnose.Defect{{Path: "team/aws/config/root", What: "has half a key", Remedy: "write it again"}}
	if _, found := f.judge(t); found != "team/aws/config/root has half a key\n" {
		t.Errorf("got the findings %q, want the defect", found)
	}
	if other := diagnose.Judge(f.Facts).Other; other[0].Level != client.FindingFailure {
		t.Errorf("got the level %s, want a failure", other[0].Level)
	}
}
