package httpapi

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Types of Prometheus metrics.
const (
	gauge   = "gauge"
	counter = "counter"
)

// page is a document in the text format of Prometheus, version 0.0.4.
type page struct {
	text []byte
	name string // of the present family
}

// pages keeps the buffers of earlier scrapes. The garbage of scrapes would double the sidecar's heap.
var pages = sync.Pool{New: func() any { return &page{text: make([]byte, 0, 8<<10)} }}

func newPage() *page {
	p, _ := pages.Get().(*page)
	p.text = p.text[:0]
	return p
}

func (p *page) write(parts ...string) {
	for _, part := range parts {
		p.text = append(p.text, part...)
	}
}

// family begins a metric family. The samples that follow belong to it.
func (p *page) family(name, kind, help string) {
	p.name = name
	p.write("# HELP ", name, " ", help, "\n# TYPE ", name, " ", kind, "\n")
}

// sample writes one value. In labels, each name is followed by its value.
func (p *page) sample(value float64, labels ...string) { p.line("", value, labels...) }

func (p *page) line(suffix string, value float64, labels ...string) {
	p.write(p.name, suffix)
	for i := 0; i+1 < len(labels); i += 2 {
		separator := byte(',')
		if i == 0 {
			separator = '{'
		}
		p.text = append(p.text, separator)
		p.write(labels[i], `="`, escape(labels[i+1]), `"`)
	}
	if len(labels) > 0 {
		p.text = append(p.text, '}')
	}
	p.text = append(p.text, ' ')
	p.text = append(appendNumber(p.text, value), '\n')
}

func appendNumber(text []byte, v float64) []byte { return strconv.AppendFloat(text, v, 'g', -1, 64) }

var escaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)

func escape(value string) string { return escaper.Replace(value) }

// histogram writes cumulative buckets, as Prometheus expects them.
func (p *page) histogram(name, help string, h *histogram) {
	p.family(name, "histogram", help)
	counts, sum := h.read()
	total := uint64(0)
	for i, n := range counts {
		total += n
		bound := "+Inf"
		if i < len(h.bounds) {
			bound = string(appendNumber(nil, h.bounds[i]))
		}
		p.line("_bucket", float64(total), "le", bound)
	}
	p.line("_sum", sum)
	p.line("_count", float64(total))
}

type histogram struct {
	bounds []float64 // upper bounds in seconds, in rising order

	mu     sync.Mutex
	counts []uint64 // one per bound, and one for longer durations
	sum    float64
}

func newHistogram(bounds []float64) *histogram {
	return &histogram{bounds: bounds, counts: make([]uint64, len(bounds)+1)}
}

func (h *histogram) observe(d time.Duration) {
	bucket, _ := slices.BinarySearch(h.bounds, d.Seconds())
	h.mu.Lock()
	defer h.mu.Unlock()
	h.counts[bucket]++
	h.sum += d.Seconds()
}

func (h *histogram) read() (counts []uint64, sum float64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.counts), h.sum
}
