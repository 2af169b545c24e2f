// Package chart draws charts over time as PNG files, for messages that cannot run the dashboard's code. They look like
// the dashboard's charts. The names of the lines are not in the picture: the text beside it has them, in any script.
package chart

import (
	"bytes"
	"image"
	"image/color"
	"image/png"
	"math"
)

// Chart is a picture to draw.
type Chart struct {
	Labels []string // of the points, below the chart
	Lines  []Line
	// Bars draws stacked bars instead of lines.
	Bars bool
	// Format writes the values beside the chart.
	Format func(float64) string
}

// Line is one series.
type Line struct {
	Values []float64 // NaN: none
	Color  color.RGBA
	// Compared marks the values of an earlier period. They are dashed and paler.
	Compared bool
	// Open is the number of values at the end that can still change. Lines are dotted there, and bars paler.
	Open int
}

// Palette has the colors of the dashboard's charts, see web/src/app.css.
var Palette = []color.RGBA{
	{0x0b, 0x6e, 0x5f, 0xff},
	{0xec, 0x6a, 0x07, 0xff},
	{0x37, 0x1a, 0xa5, 0xff},
	{0xa9, 0x74, 0xfe, 0xff},
	{0x9e, 0x67, 0x3a, 0xff},
	{0x75, 0x1e, 0x25, 0xff},
	{0x49, 0x49, 0x60, 0xff},
	{0x40, 0x9c, 0xb7, 0xff},
}

// Size of a chart in CSS pixels. The picture has Scale times as many, for sharp text on phones.
const (
	Width  = 480
	Height = 200
	Scale  = 2
)

const (
	marginTop    = 8.0
	marginRight  = 14.0
	marginBottom = 27.0
	labelGap     = 8.0 // between labels and chart
	maxDots      = 31  // more points are too close for dots
	barShare     = 0.7 // of the room of a bar
	comparedGray = 0.45
	openShare    = 0.5 // opacity
)

var (
	white    = color.RGBA{0xff, 0xff, 0xff, 0xff}
	gridLine = color.RGBA{0xdf, 0xe3, 0xe1, 0xff}
	softText = color.RGBA{0x56, 0x61, 0x5d, 0xff}
)

// frame is the area of a chart in which the values are, in CSS pixels.
type frame struct {
	left, right, top, bottom float64
	low, high                float64 // values at bottom and top
	points                   int
	padding                  float64 // before the first and after the last point, in distances of points
}

func (f *frame) x(point int) float64 {
	steps := float64(f.points-1) + 2*f.padding
	return f.left + (float64(point)+f.padding)/steps*(f.right-f.left)
}

func (f *frame) y(value float64) float64 {
	return f.bottom - (value-f.low)/(f.high-f.low)*(f.bottom-f.top)
}

// PNG returns the picture.
func (c *Chart) PNG() ([]byte, error) {
	canvas, err := newCanvas()
	if err != nil {
		return nil, err
	}
	low, high, isWhole := c.bounds()
	step := niceStep((high-low)/3, isWhole)
	f := frame{
		right: Width - marginRight, top: marginTop, bottom: Height - marginBottom, points: len(c.Labels),
		low: math.Floor(low/step) * step, high: math.Ceil(high/step) * step,
	}
	if c.Bars || f.points == 1 {
		f.padding = 0.5
	}
	var ticks []float64
	for value := f.low; value <= f.high+step/2; value += step {
		ticks = append(ticks, value)
		f.left = max(f.left, 2+canvas.textWidth(c.Format(value))+labelGap)
	}
	for _, value := range ticks {
		y := f.y(value)
		canvas.rectangle(f.left, y-0.5, f.right, y+0.5, gridLine)
		canvas.text(c.Format(value), f.left-labelGap, y+4, alignRight)
	}
	c.drawLabels(canvas, &f)
	if c.Bars {
		c.drawBars(canvas, &f)
	} else {
		for i := len(c.Lines) - 1; i >= 0; i-- { // the first one is on top
			c.Lines[i].draw(canvas, &f)
		}
	}
	var out bytes.Buffer
	if err := png.Encode(&out, canvas.paletted()); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// bounds returns the smallest and the largest value, with 0 between them, and whether all are whole numbers.
func (c *Chart) bounds() (low, high float64, isWhole bool) {
	isWhole = true
	up, down := make([]float64, len(c.Labels)), make([]float64, len(c.Labels))
	for _, line := range c.Lines {
		for i, value := range line.Values {
			if math.IsNaN(value) {
				continue
			}
			isWhole = isWhole && value == math.Trunc(value)
			if c.Bars {
				up[i] += max(0, value)
				down[i] += min(0, value)
				value = up[i]
				low = min(low, down[i])
			}
			low = min(low, value)
			high = max(high, value)
		}
	}
	if high == low {
		high = low + 1
	}
	return low, high, isWhole
}

// niceStep returns 1, 2 or 5 times a power of ten that is at least a distance.
func niceStep(distance float64, isWhole bool) float64 {
	power := math.Pow(10, math.Floor(math.Log10(distance)))
	step := 10 * power
	for _, factor := range []float64{5, 2, 1} {
		if factor*power >= distance*0.999 {
			step = factor * power
		}
	}
	if isWhole {
		return max(1, step)
	}
	return step
}

// drawLabels writes as many labels below the chart as there is room for, at equal distances.
func (c *Chart) drawLabels(canvas *canvas, f *frame) {
	widest := 0.0
	for _, label := range c.Labels {
		widest = max(widest, canvas.textWidth(label))
	}
	every := 1
	for _, every = range []int{1, 2, 3, 4, 5, 6, 7, 10, 12, 14, 24, 28, 30, 60, 90, 180, 365, 1000, 5000} {
		if every >= f.points || f.x(every)-f.x(0) >= widest+2*labelGap {
			break
		}
	}
	for i := 0; i < f.points; i += every {
		half := canvas.textWidth(c.Labels[i]) / 2
		x := min(max(f.x(i), half), Width-half)
		canvas.text(c.Labels[i], x, Height-6, alignCenter)
	}
}

func (c *Chart) drawBars(canvas *canvas, f *frame) {
	half := (f.x(1) - f.x(0)) * barShare / 2
	if f.points == 1 {
		half = 60
	}
	half = min(half, 60)
	for i := range c.Labels {
		up, down := 0.0, 0.0
		for _, line := range c.Lines {
			value := line.Values[i]
			if math.IsNaN(value) || value == 0 {
				continue
			}
			sum := &up
			if value < 0 {
				sum = &down
			}
			fill := line.Color
			if i >= len(line.Values)-line.Open {
				fill = mix(fill, openShare)
			}
			canvas.rectangle(f.x(i)-half, f.y(max(*sum, *sum+value)), f.x(i)+half, f.y(min(*sum, *sum+value)), fill)
			*sum += value
		}
	}
}

func (l *Line) draw(canvas *canvas, f *frame) {
	stroke := l.Color
	if l.Compared {
		stroke = mix(stroke, comparedGray)
	}
	hasDots := f.points <= maxDots && !l.Compared
	var run []point
	finish := func() {
		if len(run) == 1 {
			canvas.addCircle(run[0], 2)
		}
		closed := max(1, len(run)-l.Open)
		switch {
		case l.Compared:
			canvas.addDashes(run, 2, 4, 4)
		case l.Open > 0 && len(run) > 0:
			canvas.addLine(run[:closed], 2)
			canvas.addDashes(run[closed-1:], 2, 1, 4)
		default:
			canvas.addLine(run, 2)
		}
		run = nil
	}
	for i, value := range l.Values {
		if math.IsNaN(value) {
			finish()
			continue
		}
		at := point{f.x(i), f.y(value)}
		run = append(run, at)
		if hasDots {
			canvas.addCircle(at, 3)
		}
	}
	finish()
	canvas.fill(stroke)
}

// mix returns a color on white.
func mix(c color.RGBA, opacity float64) color.RGBA {
	part := func(value uint8) uint8 { return uint8(255 - opacity*float64(255-value)) }
	return color.RGBA{part(c.R), part(c.G), part(c.B), 0xff}
}

// paletted returns the picture with 256 colors, which makes the file a third as large.
func (c *canvas) paletted() image.Image {
	seen := map[color.RGBA]uint8{}
	var palette color.Palette
	out := image.NewPaletted(c.image.Bounds(), nil)
	for i := range out.Pix {
		pixel := color.RGBA{c.image.Pix[4*i] &^ 7, c.image.Pix[4*i+1] &^ 7, c.image.Pix[4*i+2] &^ 7, 0xff}
		if c.image.Pix[4*i] > 0xf7 && c.image.Pix[4*i+1] > 0xf7 && c.image.Pix[4*i+2] > 0xf7 {
			pixel = white
		}
		index, ok := seen[pixel]
		if !ok {
			if len(palette) == 256 {
				return c.image
			}
			index = uint8(len(palette))
			seen[pixel] = index
			palette = append(palette, pixel)
		}
		out.Pix[i] = index
	}
	out.Palette = palette
	return out
}
