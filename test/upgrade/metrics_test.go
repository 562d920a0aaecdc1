package upgrade_test

import (
	"context"
	"go/ast"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"

	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
)

var (
	metricType  = regexp.MustCompile(`(?m)^# TYPE (\w+ \w+)$`)
	metricLine  = regexp.MustCompile(`(?m)^(\w+)\{(.*)\}`)
	metricLabel = regexp.MustCompile(`(\w+)=("[a-z_-]+")?`)
	labelName   = regexp.MustCompile(`^[a-z_]+$`)
)

// scraped returns the names, types and labels of a running sidecar's metrics. It has the value of a
// label only if that is a word, which a query may compare.
func (v *version) scraped(ctx context.Context) (facts []string) {
	page := must(v.activeSidecar(ctx, redistest.Cluster(GinkgoTB(), 1)).Get(ctx, "/metrics")).Body
	for _, m := range metricType.FindAllStringSubmatch(page, -1) {
		facts = append(facts, m[1])
	}
	for _, m := range metricLine.FindAllStringSubmatch(page, -1) {
		facts = append(facts, prefixed(m[1]+" ", metricLabel.FindAllString(m[2], -1))...)
	}
	return facts
}

// declared returns the metrics in a program's code, also those that it shows only in Kubernetes.
func (v *version) declared(ctx context.Context, program string) []string {
	code := v.codeOf(ctx, program)
	facts := constants(code, `^podlease_\w+$`)
	for _, p := range code {
		for expression := range p.TypesInfo.Types {
			if call, ok := expression.(*ast.CallExpr); ok {
				facts = append(facts, constructed(p, call)...)
			}
		}
	}
	return prefixed(program+": ", facts)
}

var constructor = regexp.MustCompile(`^New(Counter|Gauge|Histogram|Summary)`)

// constructed returns the type and the labels of a metric that a call such as NewGaugeVec creates.
func constructed(p *packages.Package, call *ast.CallExpr) []string {
	callee := typeutil.StaticCallee(p.TypesInfo, call)
	if callee == nil || !constructor.MatchString(callee.Name()) {
		return nil
	}
	var words []string
	for node := range ast.Preorder(call) {
		if text := constantText(p, node); labelName.MatchString(text) {
			words = append(words, text)
		}
	}
	at := slices.IndexFunc(words, func(word string) bool { return strings.HasPrefix(word, "podlease_") })
	if at < 0 {
		return nil
	}
	labels := prefixed("label ", without(words, words[at:at+1]))
	return prefixed(words[at]+" ", append(labels, constructor.FindStringSubmatch(callee.Name())[1]))
}

func metricBreaks(ctx context.Context, old, now *version) []string {
	breaks := lost(old.scraped(ctx), now.scraped(ctx))
	for _, program := range []string{"podlease-sidecar", "podlease-controller"} {
		breaks = append(breaks, lost(old.declared(ctx, program), now.declared(ctx, program))...)
	}
	return breaks
}
