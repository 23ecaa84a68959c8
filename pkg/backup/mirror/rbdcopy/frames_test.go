package rbdcopy

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const size = 64 << 20

func encode(list ...Frame) []byte {
	var stream bytes.Buffer
	for _, f := range list {
		_ = WriteFrame(&stream, f) // a buffer takes everything
	}
	return stream.Bytes()
}

// decode also checks what every accepted frame must meet.
func decode(t *testing.T, stream []byte, from uint64) (count int, err error) {
	t.Helper()
	for r := NewFrameReader(bytes.NewReader(stream), from, size); ; count++ {
		f, err := r.Next()
		if err != nil || f.Kind == End {
			return count, err
		}
		if f.End() > size || f.End() <= f.Offset || f.Length > MaxLength || f.Kind != Sample && f.Offset < from ||
			f.Kind == Data && len(f.Payload) != int(f.Length) {
			t.Fatalf("a frame of kind %d with %d bytes at %d was accepted after offset %d", f.Kind, f.Length, f.Offset, from)
		}
		if f.Kind != Sample {
			from = f.End()
		}
	}
}

var (
	data   = Frame{Data, 4096, 3, []byte("abc")}
	sample = Frame{Sample, 0, 512, make([]byte, 32)}
	valid  = encode(data, Frame{Zero, size - MaxLength, MaxLength, nil}, sample, Frame{Kind: End})
)

func TestOnlyACompleteStreamEnds(t *testing.T) {
	if count, err := decode(t, valid, 4096); count != 3 || err != nil {
		t.Errorf("%d frames, %v", count, err)
	}
	for n := range len(valid) {
		if _, err := decode(t, valid[:n], 0); !errors.Is(err, fault.Unavailable) {
			t.Errorf("after %d bytes: %v", n, err)
		}
	}
}

func TestFramesOutsideOfTheVolumeOrOutOfOrderAreRefused(t *testing.T) {
	for name, list := range map[string][]Frame{
		"beyond the end": {{Zero, size - 1, 2, nil}}, "an overflow": {{Zero, math.MaxUint64, 2, nil}}, "empty": {{Zero, 4096, 0, nil}},
		"too long": {{Data, 4096, MaxLength + 1, nil}}, "before the resumption": {{Zero, 0, 1, nil}}, "an overlap": {data, {Zero, 4098, 1, nil}},
		"data after a sample": {sample, data}, "an unknown kind": {{9, 4096, 1, nil}},
		"too many samples": slices.Repeat([]Frame{sample}, MaxSamples+1),
	} {
		if _, err := decode(t, encode(append(list, Frame{Kind: End})...), 4096); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add(valid)
	f.Fuzz(func(t *testing.T, stream []byte) {
		if _, err := decode(t, stream, 0); err != nil && !errors.Is(err, fault.Invalid) && !errors.Is(err, fault.Unavailable) {
			t.Error(err)
		}
	})
}
