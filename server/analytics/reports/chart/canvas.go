package chart

import (
	_ "embed"
	"image"
	"image/color"
	"image/draw"
	"math"
	"sync"

	"golang.org/x/image/font"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/math/fixed"
	"golang.org/x/image/vector"
)

// fontSize is larger than in the dashboard, because phones show the picture smaller.
const fontSize = 15

// interFont has the Latin letters of Inter, without hints. inter-license.txt is its license.
//
//go:embed inter.ttf
var interFont []byte

var parsedFont = sync.OnceValues(func() (*opentype.Font, error) { return opentype.Parse(interFont) })

// canvas draws shapes. All coordinates are CSS pixels.
type canvas struct {
	image *image.RGBA
	face  font.Face
	shape *vector.Rasterizer
}

type point struct{ x, y float64 }

func newCanvas() (*canvas, error) {
	parsed, err := parsedFont()
	if err != nil {
		return nil, err
	}
	face, err := opentype.NewFace(parsed, &opentype.FaceOptions{Size: fontSize * Scale, DPI: 72})
	if err != nil {
		return nil, err
	}
	c := &canvas{
		image: image.NewRGBA(image.Rect(0, 0, Width*Scale, Height*Scale)), face: face,
		shape: vector.NewRasterizer(Width*Scale, Height*Scale),
	}
	draw.Draw(c.image, c.image.Bounds(), image.NewUniform(white), image.Point{}, draw.Src)
	return c, nil
}

// polygon adds an area to the current shape. All polygons of a shape must have the same direction.
func (c *canvas) polygon(corners ...point) {
	c.shape.MoveTo(float32(corners[0].x*Scale), float32(corners[0].y*Scale))
	for _, p := range corners[1:] {
		c.shape.LineTo(float32(p.x*Scale), float32(p.y*Scale))
	}
	c.shape.ClosePath()
}

// fill paints the current shape and begins another one.
func (c *canvas) fill(with color.RGBA) {
	c.shape.Draw(c.image, c.image.Bounds(), image.NewUniform(with), image.Point{})
	c.shape.Reset(Width*Scale, Height*Scale)
}

func (c *canvas) rectangle(left, top, right, bottom float64, with color.RGBA) {
	draw.Draw(c.image, image.Rect(
		int(math.Round(left*Scale)), int(math.Round(top*Scale)), int(math.Round(right*Scale)), int(math.Round(bottom*Scale)),
	), image.NewUniform(with), image.Point{}, draw.Src)
}

func (c *canvas) addCircle(center point, radius float64) {
	const corners = 24
	circle := make([]point, corners)
	for i := range circle {
		sin, cos := math.Sincos(2 * math.Pi * float64(i) / corners)
		circle[i] = point{center.x + radius*cos, center.y + radius*sin}
	}
	c.polygon(circle...)
}

func (c *canvas) addSegment(from, to point, width float64) {
	length := math.Hypot(to.x-from.x, to.y-from.y)
	if length == 0 {
		return
	}
	dx, dy := (to.x-from.x)/length*width/2, (to.y-from.y)/length*width/2
	c.polygon(point{from.x + dy, from.y - dx}, point{to.x + dy, to.y - dx}, point{to.x - dy, to.y + dx}, point{from.x - dy, from.y + dx})
}

// addLine adds a line with round corners.
func (c *canvas) addLine(through []point, width float64) {
	for i := 1; i < len(through); i++ {
		c.addSegment(through[i-1], through[i], width)
		c.addCircle(through[i], width/2)
	}
}

// addDashes adds a line of dashes and gaps with these lengths.
func (c *canvas) addDashes(through []point, width, dash, gap float64) {
	position := 0.0 // in the current dash and its gap
	for i := 1; i < len(through); i++ {
		from, to := through[i-1], through[i]
		length := math.Hypot(to.x-from.x, to.y-from.y)
		at := func(distance float64) point {
			share := distance / length
			return point{from.x + share*(to.x-from.x), from.y + share*(to.y-from.y)}
		}
		for done := 0.0; done < length; {
			rest := dash - position
			if position >= dash {
				rest = dash + gap - position
			}
			next := min(length, done+rest)
			if position < dash {
				c.addSegment(at(done), at(next), width)
			}
			position += next - done
			if position >= dash+gap-1e-9 {
				position = 0
			}
			done = next
		}
	}
}

type alignment int

const (
	alignRight alignment = iota
	alignCenter
)

func (c *canvas) textWidth(text string) float64 {
	return float64(font.MeasureString(c.face, text)) / 64 / Scale
}

func (c *canvas) text(text string, x, y float64, align alignment) {
	width := c.textWidth(text)
	switch align {
	case alignRight:
		x -= width
	case alignCenter:
		x -= width / 2
	}
	drawer := font.Drawer{
		Dst: c.image, Src: image.NewUniform(softText), Face: c.face,
		Dot: fixed.Point26_6{X: fixed.Int26_6(x * Scale * 64), Y: fixed.Int26_6(y * Scale * 64)},
	}
	drawer.DrawString(text)
}
