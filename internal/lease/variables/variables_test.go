package variables_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/exec/execcmd"
	"github.com/podlease/podlease/internal/forwarder/forwardercmd"
	"github.com/podlease/podlease/internal/sidecar/config"
)

const root = "../../../"

func TestEachVariableHasItsReaders(t *testing.T) {
	exec, probe := settings.NewFlags("exec"), settings.NewFlags("probe")
	new(execcmd.Options).AddFlags(exec)
	new(execcmd.ProbeOptions).AddFlags(probe)
	programs := map[string]*settings.Flags{
		"sidecar": config.Flags(), "forwarder": forwardercmd.Flags(), "exec": exec, "probe": probe,
	}
	list := read(t, "variables.go")
	rows := regexp.MustCompile(`(\w+) += "(\w+)" +// (.+)`).FindAllStringSubmatch(list, -1)
	if want := strings.Count(list, " = "); len(rows) != want {
		t.Errorf("%d of %d variables name their readers", len(rows), want)
	}
	for _, row := range rows {
		variable := row[2]
		flag := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(variable, settings.EnvPrefix), "_", "-"))
		use := regexp.MustCompile(`variables\.` + row[1] + `\b|Name: +"` + flag + `"`)
		for reader := range strings.FieldsSeq(row[3]) {
			switch flags := programs[reader]; {
			case flags != nil && !slices.Contains(flags.Names(), flag):
				t.Errorf("no flag of %s reads %s", reader, variable)
			case flags == nil && !use.MatchString(read(t, root+reader)):
				t.Errorf("%s does not read %s", reader, variable)
			}
		}
	}
}

func TestTheWebhookSetsOnlyListedVariables(t *testing.T) {
	files, _ := filepath.Glob(root + "internal/admission/*/*.go")
	if len(files) == 0 {
		t.Fatal("found no file of the webhook")
	}
	for _, file := range append(files, root+"internal/pod/podsettings/table.go") {
		name := regexp.MustCompile(`"PODLEASE_\w+"`).FindString(read(t, file))
		if name != "" && !strings.HasSuffix(file, "_test.go") {
			t.Errorf("%s spells out %s: use a constant of package variables", file, name)
		}
	}
}

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
