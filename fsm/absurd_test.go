package fsm_test

import (
	"math"
	"math/rand/v2"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// absurd fills messages with values that are well formed and mostly senseless: names that exist in another role, extreme numbers,
// nothing at all.
type absurd struct {
	*rand.Rand
	names []string
}

func (a absurd) fill(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case a.IntN(4) == 0: // left out
		case f.IsMap():
			m.Mutable(f).Map().Set(protoreflect.ValueOfString(a.name()).MapKey(), protoreflect.ValueOfString(a.name()))
		case f.IsList():
			for range a.IntN(4) {
				if f.Message() != nil {
					a.fill(m.Mutable(f).List().AppendMutable().Message())
				} else {
					m.Mutable(f).List().Append(a.value(f))
				}
			}
		case f.Message() != nil:
			a.fill(m.Mutable(f).Message())
		default:
			m.Set(f, a.value(f))
		}
	}
}

func (a absurd) name() string { return a.names[a.IntN(len(a.names))] }

func (a absurd) value(f protoreflect.FieldDescriptor) protoreflect.Value {
	small := []int64{0, 1, 2, 5, 30, -1, 60e9, 3600e9, math.MaxInt64, math.MinInt64, int64(start), -int64(start)}[a.IntN(12)]

	switch f.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(a.IntN(2) == 0)
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(a.name())
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(a.name()))
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(small)
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(int32(small))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64([]float64{0, 1, -1, 0.5, 1e300, math.Inf(1), math.NaN()}[a.IntN(7)])
	case protoreflect.Uint32Kind:
		return protoreflect.ValueOfUint32(uint32(small))
	case protoreflect.Uint64Kind:
		if a.IntN(2) == 0 {
			return protoreflect.ValueOfUint64(1) // the epoch
		}
		return protoreflect.ValueOfUint64(uint64(a.IntN(100)))
	}

	panic(f.Kind())
}
