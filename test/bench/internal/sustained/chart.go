package sustained

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// Sizes in pixels.
const (
	columns                 = 3
	panelWidth, panelHeight = 300, 230
	plotWidth, plotHeight   = 230, 160
	plotLeft, plotTop       = 54, 28
	legendHeight            = 56
)

// The chart has no background. Each colour has a contrast of about 4 with both white and near black.
const (
	ink          = "#767c85"
	moldauColour = "#2f7de1"
	kafkaColour  = "#c9620c"
)

type chart struct {
	strings.Builder
	low, high float64 // the latency axis of all panels, in powers of ten of a millisecond
	right     float64 // MB/s at the end of the current panel
}

// Chart draws the consumer's p99 against throughput as SVG, with a panel for each scenario.
func Chart(steps []Step, diskMBs float64) string {
	steps = slices.DeleteFunc(slices.Clone(steps), func(s Step) bool { return s.EndToEnd == nil || s.EndToEnd.P99 == 0 })
	c := &chart{high: 2}
	for _, s := range steps {
		power := math.Log10(p99(s.EndToEnd))
		c.low = min(c.low, math.Floor(power))
		c.high = max(c.high, math.Ceil(power))
	}
	scenarios := group(steps, diskMBs)
	rows := (len(scenarios) + columns - 1) / columns
	const title = "p99 from the intended send time to the consumer, against throughput"
	fmt.Fprintf(c, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" font-family="sans-serif" font-size="12" fill="%s">`,
		columns*panelWidth, legendHeight+rows*panelHeight, ink)
	fmt.Fprintf(c, "\n<title>%s</title>\n", title)
	c.text(plotLeft, 18, `font-size="14" font-weight="bold"`, title)
	c.legend()
	for i, s := range scenarios {
		fmt.Fprintf(c, "<g transform=\"translate(%d %d)\">\n", i%columns*panelWidth+plotLeft, legendHeight+i/columns*panelHeight+plotTop)
		c.axes(s)
		c.curve(s.kafka, kafkaColour)
		c.curve(s.moldau, moldauColour)
		c.WriteString("</g>\n")
	}
	return c.String() + "</svg>\n"
}

func (c *chart) legend() {
	x := plotLeft + 4.0
	entry := func(label, colour string, example Step) {
		c.marker(x, 38, colour, example)
		c.text(x+10, 42, "", label)
		x += 40 + 6.5*float64(len(label))
	}
	entry("Moldau", moldauColour, Step{Offered: 1})
	entry("Apache Kafka", kafkaColour, Step{Offered: 1})
	entry("at full speed", ink, Step{})
	entry("beside a cold reader or a move", ink, Step{Name: disturbed})
	entry("not sustained", ink, Step{Offered: 1, Problem: "any"})
}

func (c *chart) x(mbs float64) float64   { return plotWidth * mbs / c.right }
func (c *chart) y(power float64) float64 { return plotHeight * (c.high - power) / (c.high - c.low) }

// tickStep returns the least of 1, 2 and 5 times a power of ten that covers span in five steps.
func tickStep(span float64) float64 {
	unit := math.Pow(10, math.Floor(math.Log10(span/5)))
	for _, factor := range []float64{1, 2, 5} {
		if 5*factor*unit >= span {
			return factor * unit
		}
	}
	return 10 * unit
}

func (c *chart) axes(s *scenario) {
	const centred, faint = `text-anchor="middle"`, `stroke-opacity="0.25"`
	c.right = s.limit
	for _, step := range slices.Concat(s.moldau, s.kafka) {
		c.right = max(c.right, step.MBs)
	}
	c.right *= 1.08
	c.text(0, -14, `font-weight="bold"`, s.name)
	for power := c.low; power <= c.high; power++ {
		label := fmt.Sprintf("%g ms", math.Pow10(int(power)))
		if power >= 3 {
			label = fmt.Sprintf("%g s", math.Pow10(int(power)-3))
		}
		c.line(0, c.y(power), plotWidth, c.y(power), faint)
		c.text(-5, c.y(power)+4, `text-anchor="end"`, label)
	}
	for mbs := 0.0; mbs <= c.right; mbs += tickStep(c.right) {
		c.line(c.x(mbs), plotHeight, c.x(mbs), plotHeight+4, "")
		c.text(c.x(mbs), plotHeight+16, centred, fmt.Sprintf("%.6g", mbs))
	}
	c.text(plotWidth/2, plotHeight+31, centred, "MB/s")
	c.line(c.x(s.limit), 0, c.x(s.limit), plotHeight, `stroke-dasharray="4 3"`)
	c.text(c.x(s.limit), -3, centred, "disk")
}

// curve marks all steps, and joins the quiet ones that sustained a fixed rate.
func (c *chart) curve(steps []Step, colour string) {
	slices.SortFunc(steps, func(a, b Step) int { return cmp.Compare(a.MBs, b.MBs) })
	var points []string
	for _, s := range steps {
		x, y := c.x(s.MBs), c.y(math.Log10(p99(s.EndToEnd)))
		c.marker(x, y, colour, s)
		if s.Offered > 0 && s.Problem == "" && s.Name != disturbed {
			points = append(points, fmt.Sprintf("%.1f,%.1f", x, y))
		}
	}
	if len(points) > 1 {
		fmt.Fprintf(c, "<polyline points=%q fill=\"none\" stroke=%q stroke-width=\"2\"/>\n", strings.Join(points, " "), colour)
	}
}

func (c *chart) marker(x, y float64, colour string, s Step) {
	const circle, square, triangle = "m-3 0a3 3 0 0 0 6 0a3 3 0 0 0-6 0", "m-3.5-3.5h7v7h-7", "m0-5l4.5 8h-9"
	shape, fill := circle, colour
	if s.Name == disturbed {
		shape = triangle
	} else if s.Offered == 0 {
		shape = square
	}
	if s.Problem != "" {
		fill = "none"
	}
	fmt.Fprintf(c, "<path d=\"M%.1f %.1f%sz\" fill=%q stroke=%q stroke-width=\"1.5\"/>\n", x, y, shape, fill, colour)
}

func (c *chart) line(x1, y1, x2, y2 float64, attributes string) {
	fmt.Fprintf(c, "<path d=\"M%.1f %.1fL%.1f %.1f\" stroke=%q %s/>\n", x1, y1, x2, y2, ink, attributes)
}

func (c *chart) text(x, y float64, attributes, text string) {
	fmt.Fprintf(c, "<text x=\"%.1f\" y=\"%.1f\" %s>%s</text>\n", x, y, attributes, html.EscapeString(text))
}
