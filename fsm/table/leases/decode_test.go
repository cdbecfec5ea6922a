package leases

import (
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// flatRecord has another value in each field that decodeFlat knows.
func flatRecord() *command.Lease {
	return &command.Lease{
		Id: "db/creds/app/1", Namespace: "team", Path: "db/creds/app", MountId: "mount", Role: "app", Owner: "owner",
		Kind: 3, Status: 2, Renewable: true, IssueTime: 1 << 60, ExpireTime: 11, LastRenewal: -12, Ttl: 13, MaxTtl: 14, Period: 15,
		Generation: 16, Seq: 17, Fence: 18, ExternalName: "name", Internal: []byte("internal"), Data: []byte("data"),
		Address: []byte{192, 0, 2, 1}, Connection: "config/main",
	}
}

func encode(t *testing.T, rec *command.Lease) []byte {
	t.Helper()
	record, err := proto.Marshal(rec)
	if err != nil {
		t.Fatal(err)
	}
	return record
}

func compareWithLibrary(t *testing.T, d *decoder, record []byte) {
	t.Helper()
	buffer := slices.Clone(record)
	got, address, err := d.decode(buffer)
	clear(buffer) // the next batch gets it
	var rec command.Lease
	valid := proto.Unmarshal(record, &rec) == nil && rec.Status != 0 && rec.Status <= uint32(lease.Irrevocable)
	if valid != (err == nil) {
		t.Fatalf("%x: got error %v, want valid: %t", record, err, valid)
	}
	wantAddress, _ := netip.AddrFromSlice(rec.Address)
	if want := FromSummary(&rec); valid && (!reflect.DeepEqual(got, want) || address != wantAddress) {
		t.Fatalf("%x: got %+v from %v, want %+v from %v", record, got, address, want, wantAddress)
	}
}

// One decoder gets all records, so that nothing of one may show in the next.
func TestTheDecoderAgreesWithTheLibrary(t *testing.T) {
	nested, large := flatRecord(), flatRecord()
	nested.Labels, nested.Ending = []*command.Pair{{Key: "k", Value: "v"}}, &command.Ending{Cause: "revoked", Job: 7}
	large.Data, large.Path = make([]byte, 300), "elsewhere"
	var d decoder
	for _, rec := range []*command.Lease{flatRecord(), nested, large, {Status: 1}} {
		record := encode(t, rec)
		compareWithLibrary(t, &d, record)
		compareWithLibrary(t, &d, slices.Concat(encode(t, flatRecord()), record))
		for at := range record {
			compareWithLibrary(t, &d, record[:at])
			for bit := range 8 {
				damaged := slices.Clone(record)
				damaged[at] ^= 1 << bit
				compareWithLibrary(t, &d, damaged)
				compareWithLibrary(t, &d, damaged)
			}
		}
	}
}

// The fields come from the descriptor, so that a new one is tested too.
func TestTheDecoderAgreesOnRandomRecords(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	fields := flatRecord().ProtoReflect().Descriptor().Fields()
	texts := []string{"", "db", "db/creds", "db/creds/1", "ä", "\xc3", "\x0a\x02ab", "0123456789abcdef", string(make([]byte, 300))}
	var d decoder

	for range 20_000 {
		record := encode(t, &command.Lease{Status: 1 + random.Uint32N(4)})
		for range random.IntN(12) {
			field := fields.Get(random.IntN(fields.Len()))
			number, kind := field.Number(), field.Kind()
			if random.IntN(50) == 0 { // unknown, or of the wrong type
				number = protowire.Number(random.IntN(40))
			}
			switch kind {
			case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
				record = protowire.AppendTag(record, number, protowire.BytesType)
				record = protowire.AppendString(record, texts[random.IntN(len(texts))])
			default:
				record = protowire.AppendTag(record, number, protowire.VarintType)
				record = protowire.AppendVarint(record, random.Uint64()>>random.IntN(65))
			}
		}

		compareWithLibrary(t, &d, record)
	}
}

func TestDecodingLeavesNoGarbage(t *testing.T) {
	rec := flatRecord()
	rec.ExternalName, rec.Internal = "", nil
	record := encode(t, rec)
	var d decoder
	if got := testing.AllocsPerRun(100, func() { _, _, _ = d.decode(record) }); got > 2 {
		t.Errorf("got %v allocations, want 2: the lease, and its ID with its data", got)
	}
}
