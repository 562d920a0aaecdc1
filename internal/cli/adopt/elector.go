package adopt

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/pod/podview"
)

const electorPage = "docs/how-to/adopt.md#from-an-elector-sidecar"

// electorName matches the usual names of an elector sidecar's container and image.
var electorName = regexp.MustCompile(`\belector\b|leader-?elect`)

// electors names the sidecars with an election of their own, which goes on in the standbys.
func (p *planner) electors() (names []string) {
	spec := p.today.Pod.Spec
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		keepsRunning := podview.Named(spec.InitContainers, c.Name) == nil || podview.IsNativeSidecar(&c)
		runsBesideApp := keepsRunning && c.Name != p.today.AppName()
		image, _, _ := strings.Cut(path.Base(c.Image), ":") // a tag may name a branch, such as fix-leader-election
		if runsBesideApp && electorName.MatchString(c.Name+" "+image) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (p *planner) warnAboutElector() {
	for _, name := range p.electors() {
		p.warn("container %q seems to run a second election, and no Pod works if a standby wins it: "+
			"replace it as %s says", name, electorPage)
	}
}
