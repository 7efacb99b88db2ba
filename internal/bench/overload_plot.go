package bench

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// SVG plots the delivered rate against the offered rate, with a line for each server.
func (r OverloadReport) SVG() []byte {
	const left, top, width, height, step = 70, 20, 480, 280, 10_000
	var servers []string
	var maxX, maxY float64 = step, step
	for _, p := range r {
		maxX = max(maxX, p.Offered)
		maxY = max(maxY, math.Ceil(p.Delivered/step)*step)
		if !slices.Contains(servers, p.Server) {
			servers = append(servers, p.Server)
		}
	}
	x := func(rate float64) float64 { return left + width*rate/maxX }
	y := func(rate float64) float64 { return top + height*(1-rate/maxY) }
	var out bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }

	line(`<svg xmlns="http://www.w3.org/2000/svg" width="700" height="355" viewBox="0 0 700 355" font-family="sans-serif" font-size="13" text-anchor="middle">`)
	line(`<title>Delivered against offered statuses per second</title><rect width="700" height="355" fill="#fff"/>`)
	for rate := 0.0; rate <= maxY; rate += step {
		line(`<path d="M%d %.0fh%d" stroke="#ddd"/><text x="%d" y="%.0f" text-anchor="end">%.0f</text>`, left, y(rate), width, left-8, y(rate)+4, rate/1000)
	}
	for rate := 0.0; rate <= maxX; rate += step {
		line(`<text x="%.0f" y="%d">%.0f</text>`, x(rate), top+height+20, rate/1000)
	}
	line(`<text x="%d" y="%d">Offered, thousands per second</text>`, left+width/2, top+height+43)
	line(`<text transform="translate(25 %d) rotate(-90)">Delivered, thousands per second</text>`, top+height/2)
	styles := [][2]string{{"#0072b2", "none"}, {"#555555", "8 4"}, {"#009e73", "2 3"}, {"#d55e00", "8 3 2 3"}} // color and dashes
	for i, server := range servers {
		style := styles[i%len(styles)]
		points := ""
		for _, p := range r {
			if p.Server == server {
				points += fmt.Sprintf("%.0f,%.0f ", x(p.Offered), y(p.Delivered))
				line(`<circle cx="%.0f" cy="%.0f" r="3.5" fill=%q/>`, x(p.Offered), y(p.Delivered), style[0])
			}
		}
		line(`<g fill="none" stroke=%q stroke-dasharray=%q stroke-width="2"><polyline points=%q/><path d="M%d %dh30"/></g>`, style[0], style[1], points, left+width+20, top+10+22*i)
		line(`<text x="%d" y="%d" text-anchor="start">%s</text>`, left+width+58, top+14+22*i, server)
	}
	line(`</svg>`)
	return out.Bytes()
}
