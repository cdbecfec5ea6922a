//go:build manual

package ui

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"slices"
)

// small compresses a picture of a page to at most 256 colours, and replaces each other colour by the nearest of
// them. This is enough, because pages have few colours besides the many shades at the edges of letters.
func small(picture []byte) ([]byte, error) {
	from, err := png.Decode(bytes.NewReader(picture))
	if err != nil {
		return nil, err
	}

	box := from.Bounds()
	counts := make(map[color.RGBA]int)
	at := func(x, y int) color.RGBA { return color.RGBAModel.Convert(from.At(x, y)).(color.RGBA) }
	for y := box.Min.Y; y < box.Max.Y; y++ {
		for x := box.Min.X; x < box.Max.X; x++ {
			counts[at(x, y)]++
		}
	}

	all := make([]color.RGBA, 0, len(counts))
	for c := range counts {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b color.RGBA) int { return counts[b] - counts[a] })
	palette := paletteOf(all)

	index := make(map[color.RGBA]uint8, len(all))
	for _, c := range all {
		index[c] = uint8(palette.Index(c))
	}
	to := image.NewPaletted(box, palette)
	for y := box.Min.Y; y < box.Max.Y; y++ {
		for x := box.Min.X; x < box.Max.X; x++ {
			to.SetColorIndex(x, y, index[at(x, y)])
		}
	}

	var out bytes.Buffer
	encoder := png.Encoder{CompressionLevel: png.BestCompression}
	if err := encoder.Encode(&out, to); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// paletteOf chooses among colours that are sorted by frequency. It first takes one of each group of similar colours, or a single
// amber word would lose to the shades of grey and turn red.
func paletteOf(all []color.RGBA) color.Palette {
	var distinct, similar color.Palette
	seen := make(map[[3]uint8]bool)
	for _, c := range all {
		if group := [3]uint8{c.R / 32, c.G / 32, c.B / 32}; seen[group] {
			similar = append(similar, c)
		} else {
			seen[group] = true
			distinct = append(distinct, c)
		}
	}
	return append(distinct, similar...)[:min(len(all), 256)]
}
