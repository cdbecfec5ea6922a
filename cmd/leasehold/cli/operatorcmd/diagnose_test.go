package operatorcmd

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/client"
)

func TestOtherFindingsDecideTheExitCode(t *testing.T) {
	yes := client.Verdict{Answer: client.AnswerYes}

	for level, want := range map[string]error{
		client.FindingUnchecked: nil,
		client.FindingWarning:   exitWarnings,
		client.FindingFailure:   exitNotPrepared,
	} {
		got := exitOfDiagnosis(client.Diagnosis{NodeLoss: yes, Restart: yes, Recovery: yes, Other: []client.Finding{{Level: level}}})
		if !errors.Is(got, want) {
			t.Errorf("with a finding of the level %s: got %v, want %v", level, got, want)
		}
	}
}
