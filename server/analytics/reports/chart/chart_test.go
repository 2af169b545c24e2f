package chart

import (
	"bytes"
	"image/png"
	"math"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func days(n int) (labels []string, values, before []float64) {
	for i := range n {
		labels = append(labels, "Dec "+strconv.Itoa(i+1))
		values = append(values, math.Round(1400+500*math.Sin(float64(i))+30*float64(i)))
		before = append(before, math.Round(1200+450*math.Sin(float64(i)+0.3)))
	}
	return labels, values, before
}

func write(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// To look at the pictures, set SPOOR_CHARTS to a directory.
func TestEveryChartIsASmallPicture(t *testing.T) {
	week, values, before := days(7)
	month, many, manyBefore := days(30)
	nothing := []float64{math.NaN(), math.NaN()}
	charts := map[string]Chart{
		"week":    {Labels: week, Lines: []Line{{Values: values, Color: Palette[0], Open: 1}, {Values: before, Color: Palette[0], Compared: true}}},
		"month":   {Labels: month, Lines: []Line{{Values: many, Color: Palette[0]}, {Values: manyBefore, Color: Palette[1]}}},
		"bars":    {Labels: week, Bars: true, Lines: []Line{{Values: values, Color: Palette[0], Open: 1}, {Values: before, Color: Palette[1]}}},
		"nothing": {Labels: week[:2], Lines: []Line{{Values: nothing, Color: Palette[0]}}},
		"one":     {Labels: week[:1], Lines: []Line{{Values: []float64{-0.01}, Color: Palette[0], Open: 1}}},
	}
	for name, c := range charts {
		c.Format = write
		picture, err := c.PNG()
		require.NoError(t, err, name)
		require.Less(t, len(picture), 40<<10, name)
		decoded, err := png.Decode(bytes.NewReader(picture))
		require.NoError(t, err)
		require.Equal(t, Width*Scale, decoded.Bounds().Dx())
		if dir := os.Getenv("SPOOR_CHARTS"); dir != "" {
			require.NoError(t, os.WriteFile(dir+"/"+name+".png", picture, 0o600))
		}
	}
}
