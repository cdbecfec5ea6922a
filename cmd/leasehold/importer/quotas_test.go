package importer

import "testing"

func TestAQuotaStaysAsInheritableAsItWas(t *testing.T) {
	for _, kind := range quotas {
		for _, test := range []struct {
			old  values
			want any
		}{
			{values{"path": "team/"}, false},
			{values{"path": "team/", "inheritable": true}, true},
			{values{"path": ""}, nil},
		} {
			kind.adjust(test.old)
			if got := test.old["inheritable"]; got != test.want {
				t.Errorf("%s at %q: got %v, want %v", kind.path, test.old["path"], got, test.want)
			}
		}
	}
}
