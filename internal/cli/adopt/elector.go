package adopt

import (
	"path"
	"regexp"
	"slices"

	"github.com/podlease/podlease/internal/pod/podview"
)

// electorName matches the usual names of an elector sidecar's container and image.
var electorName = regexp.MustCompile(`\belector\b|leader-?elect`)

// warnAboutElector finds a sidecar with an election of its own, which goes on in the standbys.
func (p *planner) warnAboutElector() {
	spec := p.today.Pod.Spec
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		keepsRunning := podview.Named(spec.InitContainers, c.Name) == nil || podview.IsNativeSidecar(&c)
		runsBesideApp := keepsRunning && c.Name != p.today.AppName()
		if runsBesideApp && electorName.MatchString(c.Name+" "+path.Base(c.Image)) {
			p.warn("container %q seems to run a second election, and no Pod works if a standby wins it: "+
				"replace it as docs/how-to/adopt.md#from-an-elector-sidecar says", c.Name)
		}
	}
}
