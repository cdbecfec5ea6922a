// Package diagnose turns what the members report into the answers of "leasehold operator diagnose". It checks nothing itself: the
// facts are the members' problems, and the results of the checks that a start and a recovery make.
package diagnose

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/health"
)

// Facts is all that a diagnosis is based on.
type Facts struct {
	Now     time.Time // log time
	Members []client.HANode
	Starts  map[string]Start  // what each member found, by its ID
	Backups map[string]Backup // what each member of BackupReaders found, by its ID

	SealKey        string // the fingerprint of the seal key in use
	SealKeyChanges bool   // a change of the seal key is not finished
	Held, Drill    bool   // the cluster is on hold after a restore, or is a drill
	MayUpload      bool   // a member was set to upload when it last responded, or that is not known yet

	NodeUses []NodeUse
	Defects  []Defect
}

// Defect is a stored object that a write would refuse. It keeps working, so only the diagnosis makes an operator deal with it.
type Defect struct {
	Path         string // where the setting is; it begins with the path of the namespace
	What, Remedy string
}

// NodeUse is a setting in a namespace that uses something of the nodes, such as their credentials or files.
type NodeUse struct {
	Path        string // where the setting is; it begins with the path of the namespace
	What, Where string // what it uses, and with whom, such as a host or an account at a host
	Unknown     string // why the settings at Path could not be read
}

// Judge answers the three questions: whether the cluster survives the loss of a node, whether its nodes would restart, and whether it could
// be recovered from a backup.
func Judge(f Facts) client.Diagnosis {
	var r report
	r.judgeMajority(f.Members)
	r.judgeStarts(f)
	backup := r.judgeBackups(f)
	r.addProblems(f.Members)

	for _, d := range Differences(f.Members) {
		r.addDifference(d)
	}
	for _, use := range f.NodeUses {
		r.addNodeUse(use)
	}
	for _, defect := range f.Defects {
		r.other.add(failure, "", defect.Path+" "+defect.What, defect.Remedy)
	}

	return client.Diagnosis{
		NodeLoss: r.nodeLoss.verdict(), Restart: r.restart.verdict(), Recovery: r.recovery.verdict(),
		Other: r.other.verdict().Findings, Backup: backup,
	}
}

// Differences compares the settings and certificates of the members that have responded. The others contribute only their hosts.
func Differences(members []client.HANode) []health.Difference {
	setups := make(map[string]health.Setup)
	for _, m := range members {
		s := health.Setup{Hosts: Hosts(m.APIAddress, m.ClusterAddress)}
		if m.Health != nil {
			s.Settings, s.Certificates = m.Health.Settings, health.Certificates(m.Health.Certificates)
		}
		setups[m.NodeID] = s
	}
	return health.Compare(setups)
}

// Hosts returns the hosts of a member's addresses.
func Hosts(apiAddr, clusterAddr string) (hosts []string) {
	if u, err := url.Parse(apiAddr); err == nil {
		hosts = append(hosts, u.Hostname())
	}
	if host, _, err := net.SplitHostPort(clusterAddr); err == nil {
		hosts = append(hosts, host)
	}
	return hosts
}

// report has the findings for each of the three questions, and the others.
type report struct{ nodeLoss, restart, recovery, other findings }

type findings []client.Finding

// The levels of findings, the most severe first.
const (
	failure   = client.FindingFailure
	unknown   = client.FindingUnknown
	warning   = client.FindingWarning
	unchecked = client.FindingUnchecked
)

// add adds a finding, with its detail on one line. member is "" if it concerns the whole cluster.
func (f *findings) add(level, member, detail, remedy string) {
	*f = append(*f, client.Finding{Level: level, NodeID: member, Detail: strings.Join(strings.Fields(detail), " "), Remedy: remedy})
}

// verdict returns the findings, the most severe first, with the answer that follows from them. Warnings and unchecked points leave it at
// yes.
func (f findings) verdict() client.Verdict {
	order := []string{failure, unknown, warning, unchecked}
	v := client.Verdict{Answer: client.AnswerYes, Findings: append([]client.Finding{}, f...)}
	slices.SortStableFunc(v.Findings, func(a, b client.Finding) int { return slices.Index(order, a.Level) - slices.Index(order, b.Level) })

	switch {
	case len(v.Findings) == 0:
	case v.Findings[0].Level == failure:
		v.Answer = client.AnswerNo
	case v.Findings[0].Level == unknown:
		v.Answer = client.AnswerUnknown
	}
	return v
}

// judgeMajority adds the findings on whether the cluster has a leader, and would keep its majority after the loss of a voter.
func (r *report) judgeMajority(members []client.HANode) {
	voters := 0
	var working []client.HANode
	for _, m := range members {
		if m.Role != "non-voter" {
			voters++
		}

		switch {
		case m.Health == nil:
			r.nodeLoss.add(warning, m.NodeID, "it does not respond",
				"start it or, if it is gone for good, remove it: docs/operate/members.md")
		case m.Role == "non-voter" || !m.Health.Healthy || !m.Health.Votes:
			r.nodeLoss.add(warning, m.NodeID, "it is not a healthy voter", "wait until it has caught up, or fix its problems")
		default:
			working = append(working, m)
		}
	}

	// A bare majority is not enough, because one more voter must be able to fail.
	if need := voters/2 + 1; len(working) <= need {
		r.nodeLoss.add(failure, "", fmt.Sprintf("%d of %d voters are healthy, and the cluster needs %d", len(working), voters, need),
			"stop no node; repair, replace or add members: docs/operate/members.md")
	} else {
		r.judgeLinks(working, need)
	}
	if !slices.ContainsFunc(members, func(m client.HANode) bool { return m.ActiveNode }) {
		r.nodeLoss.add(failure, "", "the cluster has no leader", "start the missing members, or see docs/operate/lost-majority.md")
	}

	r.nodeLoss.add(unchecked, "", "whether the machines fail independently, and whether clients reach and trust every node",
		"stop each node once, and watch the clients")
}

// addProblems files each problem under the question that it concerns.
func (r *report) addProblems(members []client.HANode) {
	for _, m := range members {
		if m.Health == nil {
			continue
		}
		for _, p := range m.Health.Problems {
			if question, level := r.placeOf(health.Kind(p.Kind)); question != nil {
				question.add(level, m.NodeID, p.Kind+": "+p.Detail, p.Summary)
			}
		}
	}
}

// placeOf returns the question that a kind of problem concerns, and the level of its finding. question is nil if the kind is left out.
func (r *report) placeOf(kind health.Kind) (question *findings, level string) {
	switch kind {
	// Judge reports the differences itself, without waiting for the end of a rollout.
	case health.SettingsDiffer:
		return nil, ""

	case health.TwoClusters, health.LeadershipFails, health.ListenerEnded, health.NotCommitting, health.UpgradeUnfinished:
		return &r.nodeLoss, failure

	case health.DiskFull, health.NotStoring, health.NotApplying, health.StateTooOld, health.StateDiffers, health.NoVote,
		health.JoinRefused, health.NoSealKey, health.LeaderUnreachable, health.MemberUnreachable:
		return &r.nodeLoss, warning

	// These are only warnings, because the member's Start decides the answer.
	case health.RestartWouldFail, health.SealSourceFails, health.CertificateEnds, health.ReloadFailed, health.GossipKeysUnsaved,
		health.SnapshotDamaged, health.SnapshotFails, health.DiskErrors, health.DiskLow, health.MemoryLow:
		return &r.restart, warning

	case health.BackupFails, health.UploadFails:
		return &r.recovery, warning
	}
	return &r.other, warning
}

// addDifference files a difference between members under the question that it concerns.
func (r *report) addDifference(d health.Difference) {
	const sameSettings = "give all nodes the same settings, and restart them one at a time"
	switch {
	case strings.HasPrefix(d.Subject, "storage."):
		r.recovery.add(warning, "", d.Detail, sameSettings)
	case strings.HasPrefix(d.Subject, "seal."):
		r.recovery.add(warning, "", d.Detail, "give all nodes the same sources, and run: leasehold operator seal-key wrap")
	case strings.HasPrefix(d.Subject, health.NameSubject):
		r.nodeLoss.add(warning, "", d.Detail,
			`add it with "leasehold cluster renew -name"; to give it up, drop it on all nodes and restart them: docs/operate/tls.md`)
	case strings.HasPrefix(d.Subject, health.TrustSubject):
		r.nodeLoss.add(failure, "", d.Detail, addCA)
	default:
		r.nodeLoss.add(warning, "", d.Detail, sameSettings)
	}
}

// addNodeUse lists a use for the operator to review, without judging it: the root namespace may have granted it on purpose.
func (r *report) addNodeUse(use NodeUse) {
	if use.Unknown != "" {
		r.other.add(unchecked, "", "whether "+use.Path+" uses something of the nodes: "+use.Unknown, "ask another node")
		return
	}
	r.other.add(unchecked, "", fmt.Sprintf("whether you want %s to use %s with %s", use.Path, use.What, use.Where),
		"if not, change that setting and replace what it has exposed: docs/operate/namespaces.md")
}
